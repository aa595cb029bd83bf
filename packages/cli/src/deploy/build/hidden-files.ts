import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { lstat } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { nameSome, quoteWord, WaiterError } from '@waiter/base'
import { KEPT_HOME, liesIn, listAutomaticPaths } from '@waiter/services/data'
import { ask } from '../../status/status-api.ts'
import type { FolderDeployment } from '../deployment.ts'
import { keepOf } from '../keys/kept-paths.ts'

const SHOWN_MAX = 10
/** These files only make Git keep a directory. */
const PLACEHOLDERS = ['.gitignore', '.gitkeep', '.keep']

/**
 * Names the files that are new or changed since the last upload, and that the application will not see because the
 * owner keeps their path. A cluster that cannot tell does not hold the deployment up.
 */
export async function nameHiddenFiles(deployment: FolderDeployment): Promise<readonly string[]> {
  const { api, token, tell, stored, project, draft } = deployment
  const isKept = (path: string): boolean =>
    !listAutomaticPaths(draft).some(kept => liesIn(path, kept)) &&
    [stored, draft].every(body => keepOf(body)?.some(kept => kept !== KEPT_HOME && liesIn(path, kept)))
  const hidden = [...project.chosen.files].filter(path => isKept(path) && !PLACEHOLDERS.includes(basename(path)))
  if (hidden.length === 0 || stored['release'] === undefined) return []
  const earlier = await ask(api, 'GET /hidden-files', { token }).catch(error => {
    if (!(error instanceof WaiterError)) throw error
    tell(`Waiter could not check whether a kept path hides changed files: ${error.message}`)
    return undefined
  })
  if (earlier === undefined) return []
  const changed: string[] = []
  for (const path of hidden.sort()) {
    if (!earlier.complete && !Object.hasOwn(earlier.files, path)) continue
    // The packing reports a file that cannot be read.
    const hash = await hashFile(join(project.directory, path)).catch(() => undefined)
    if (hash !== undefined && hash !== earlier.files[path]) changed.push(path)
  }
  if (changed.length === 0) return []
  tell(
    `The application will not see your changes to ${nameSome(changed, SHOWN_MAX)}, because a kept path shows the server's files.`,
  )
  tell(`To change the server's files, use release-cmd or: waiter run ${quoteWord(token)} -- COMMAND`)
  return changed
}

/** Returns undefined for a link. */
async function hashFile(path: string): Promise<string | undefined> {
  if (!(await lstat(path)).isFile()) return undefined
  const hash = createHash('sha256')
  for await (const piece of createReadStream(path)) hash.update(piece)
  return hash.digest('hex')
}
