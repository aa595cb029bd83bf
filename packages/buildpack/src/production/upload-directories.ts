// Owners create the directory for uploads by hand, and let Git ignore it. Without it, every upload would fail.
import type { JsonObject } from '@waiter/documents'
import { liesIn } from '@waiter/services/data'
import { listUploadDirectories } from './data-paths.ts'
import type { Application, Need } from './need.ts'

/** Code or a command that makes the directory, or a link in its place, could fail if it exists. */
const CODE_PREPARES = /mkdir|makedirs|ensureDir|symlink|\bmulter\w*\(\{\s*dest:|\bMEDIA_ROOT\b/
const SHELL_PREPARES = /\b(?:cd|ln|mkdir) /
const SHELL_FILE = /(?:^|\/)(?:package\.json|Procfile|Makefile|[^/]+\.sh)$/
const SHELL_FILES_MAX = 100

function listMissing(application: Application, keys: JsonObject): readonly string[] {
  const { cmd, paths, read, search } = application
  const missing = listUploadDirectories(application, keys).filter(one => !paths.some(path => liesIn(path, one)))
  if (missing.length === 0 || search(CODE_PREPARES)) return []
  const files = paths.filter(path => SHELL_FILE.test(path)).slice(0, SHELL_FILES_MAX)
  return [cmd, JSON.stringify(keys), ...files.map(path => read(path))].some(text => SHELL_PREPARES.test(text))
    ? []
    : missing
}

export const UPLOAD_DIRECTORIES_NEED: Need = {
  when: (application, _, keys) => listMissing(application, keys).length > 0,
  edit: {
    name: 'the creation of the directory for uploads',
    mark: 'mkdir -p ',
    apply: (cmd, { keys }, application) => `mkdir -p ${listMissing(application, keys).join(' ')}; ${cmd}`,
  },
}
