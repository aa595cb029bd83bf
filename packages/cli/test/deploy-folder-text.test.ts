import t from 'tap'
import { parseAppFile } from '../../buildpack/src/app-file.ts'
import { explainMissingPath } from '../src/deploy/folder/left-out.ts'
import { readProject } from '../src/deploy/folder/read-project.ts'
import { explainWindowsLineEnds } from '../src/deploy/folder/windows-line-ends.ts'
import { adviseInstaller } from '../src/deploy/follow/hints.ts'
import { createFolder } from './support/folders.ts'

t.test('memory in the settings may have a unit', async t => {
  const parse = (text: string) => parseAppFile({ name: 'waiter-app.yaml', text })
  const { keys, buildMem } = parse('mem: 1Gi\nbuild-mem: 1.5GB\nenv: {mem: 1Gi}')
  t.strictSame([keys, buildMem], [{ mem: 1024, env: { mem: '1Gi' } }, 1536])
  t.throws(() => parse('mem: much'), /waiter-app.yaml:1: mem/)
})

t.test('a failed start script with CRLF is named', async t => {
  const files = { 'bin/start': '#!/bin/sh\r\nserve\r\n', 'good.sh': '#!/bin/sh\n', 'app.js': '#!/bin/node\r\n' }
  const project = await readProject(createFolder(t, files), '.')
  for (const command of ['./bin/start', 'exec bash bin/start --port $PORT', './good.sh && bin/start'])
    t.match(explainWindowsLineEnds(command, project), /^The script bin\/start has Windows line ends/, command)
  for (const command of ['./good.sh', 'node ./app.js', './missing'])
    t.equal(explainWindowsLineEnds(command, project), undefined, command)
})

t.test('a failed start names the ignored path that its output mentions', async t => {
  const ignored = ['themes/a.php', 'uploads/a', 'version', 'var/a', 'keys.json', 'node_modules/a', '.env']
  const files = { ...Object.fromEntries(ignored.map(path => [path, ''])), '.gitignore': '*' }
  const { chosen } = await readProject(createFolder(t, files), '.')
  const rows: readonly (readonly [string, string?])[] = [
    ['require_once(/var/lib/waiter/scheduler/releases/1a-2b/themes/sky/theme.php): Failed', 'themes'],
    ["Directory 'uploads' does not exist", 'uploads'],
    ['Cannot open ./keys.json: no such file', 'keys.json'],
    ['Wrong version of /var/lib/a in /srv/releases/1a/node_modules/a.js; see ".env" and old-keys.json'],
  ]
  for (const [line, path] of rows) t.equal(/!\/(\S+)/.exec(explainMissingPath(chosen, [line]) ?? '')?.[1], path, line)
})

t.test('an application with an installer is advised a health check that passes before it has run', async t => {
  const files = new Set(['index.php', 'install.php', 'robots.txt'])
  t.match(adviseInstaller(files, {}), /health-check-url: \/robots.txt$/)
  t.equal(adviseInstaller(files, { 'health-check-url': '/' }), undefined)
  t.equal(adviseInstaller(new Set(['index.php', 'robots.txt']), {}), undefined)
})
