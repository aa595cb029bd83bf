import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { THIS_SYSTEM } from '@waiter/base/system'
import t from 'tap'
import type { CommandContext } from '../src/context.ts'
import { addAccessFiles } from '../src/deploy/folder/access-files.ts'
import { chooseProject } from '../src/deploy/read/choose-project.ts'
import { createFolder } from './support/folders.ts'

const DENY = 'Require all denied'
const IGNORED = {
  '.gitignore': '.htaccess\n/data\nnode_modules',
  'conf/.htaccess': DENY,
  'data/pages/.htaccess': DENY,
  'data/pages/start.txt': '',
  'data/cache/a': '',
  'node_modules/a/.htaccess': DENY,
}
const PHP = { ...IGNORED, 'index.php': '' }

async function choose(workingDirectory: string) {
  const lines: string[] = []
  const io = { workingDirectory, system: THIS_SYSTEM, environment: {}, err: (line: string) => lines.push(line) }
  const found = await chooseProject({ io } as unknown as CommandContext, '.', { name: 'a', detect: true })
  return { ...found, paths: found.project.chosen.paths.join(' '), text: [...lines, ...found.plan.notes].join('\n') }
}

t.test('only Apache gets the .htaccess files that Git ignores', async t => {
  const folder = createFolder(t, PHP)
  symlinkSync('../conf', join(folder, 'data/link'))
  const { paths, project, plan } = await choose(folder)
  t.equal(paths, '.gitignore conf conf/.htaccess data data/pages data/pages/.htaccess index.php')
  t.match(addAccessFiles(project, plan, 1).notes.join(), /could not search data for/)
  t.equal((await choose(createFolder(t, { ...IGNORED, 'index.html': '' }))).paths, '.gitignore conf index.html')
})

t.test('.waiterignore leaves out an .htaccess, with a warning if that denies access', async t => {
  const files = { ...PHP, '.htaccess': 'RewriteEngine on', '.waiterignore': '.htaccess' }
  const { paths, text } = await choose(createFolder(t, files))
  t.notMatch(paths, 'htaccess')
  t.match(text, '.waiterignore leaves out conf/.htaccess, data/pages/.htaccess, so visitors')
})
