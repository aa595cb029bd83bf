/** The command's rules for each system. `deploy-from-windows.test.ts` has those for paths. */
import { chmodSync } from 'node:fs'
import { join } from 'node:path'
import { describeSystem } from '@waiter/base/system'
import t, { type Test } from 'tap'
import { writeFiles } from './support/folders.ts'
import { mockApi } from './support/mock-api.ts'

const [LINUX, MAC, WINDOWS] = [describeSystem('linux'), describeSystem('darwin'), describeSystem('win32')]
const startEmpty = (t: Test) => mockApi(t, (_, response) => response.writeHead(404).end())

t.test('a command that runs Waiter says in one sentence that it needs Linux', async t => {
  const cli = await startEmpty(t)
  for (const system of [MAC, WINDOWS])
    for (const [command, ...args] of [
      ['up', '--help'],
      ['supervise', '--help'],
      ['reload'],
      ['setup'],
      ['cluster join', 'seed', '--help'],
    ]) {
      const stderr = `waiter: waiter ${command} needs Linux, so on ${system.name} use a Waiter on a Linux machine with: waiter login URL\n`
      t.strictSame(await cli.runHere([...command.split(' '), ...args], { system }), { code: 1, stdout: '', stderr })
    }
})

t.test('chmod is advised only where files have modes', async t => {
  const files = {
    '.config/waiter/logins.json': { logins: [{ url: 'http://127.0.0.1:1', key: 'key' }] },
    '.waiter.json': { http: { auth: { type: 'bearer', bearer: { key: 'key' } } } },
  }
  const own = await startEmpty(t)
  writeFiles(own.directory, files)
  for (const path of Object.keys(files)) chmodSync(join(own.directory, path), 0o666)
  const countAdvice = async (system: typeof MAC) =>
    (await own.runHere(['init', '--force'], { system })).stderr.split('chmod 600').length - 1
  t.strictSame([await countAdvice(MAC), await countAdvice(WINDOWS)], [2, 0])
})

t.test('a browser gets the URL as an argument of its own', async t => {
  const url = 'http://shop.example/?a=1&b=%PATH%'
  t.strictSame(LINUX.describeBrowser(url, {}), ['/bin/sh', '-c', 'xdg-open "$1"', 'sh', url])
  t.strictSame(MAC.describeBrowser(url, {}), ['/bin/sh', '-c', 'open "$1"', 'sh', url])
  t.strictSame(WINDOWS.describeBrowser(url, {}), ['rundll32', 'url.dll,FileProtocolHandler', url])
  t.strictSame(WINDOWS.describeBrowser(url, { BROWSER: 'C:\\My Tools\\b.exe' }), ['C:\\My Tools\\b.exe', url])
})

t.test('advice can be pasted into the shell of the system', async t => {
  const cli = await startEmpty(t)
  writeFiles(cli.directory, { 'my shop/index.html': '', 'my shop/.env': '' })
  const advise = async (system: typeof MAC) =>
    (await cli.runHere(['deploy', 'my shop', '--dry-run'], { system })).stderr
  t.match(await advise(MAC), "waiter secrets import my-shop < 'my shop/.env'")
  t.match(await advise(WINDOWS), 'waiter secrets import my-shop "my shop/.env"')
  t.match(await cli.runHere(['run', 'shop', 'ls'], { system: WINDOWS }), { code: 2, stderr: /PowerShell/ })
})

t.test('the site-wide configuration is read only from a directory of administrators', async t => {
  const cli = await startEmpty(t)
  const file = join(cli.directory, cli.file('waiter-cli.json', { surplus: 1 }))
  const isRead = async (system: typeof MAC, env = {}) =>
    (await cli.runHere(['init', '--force'], { system, env })).stderr.includes('surplus: unknown key')
  t.equal(await isRead({ ...MAC, settingsDirectory: cli.directory }), true)
  t.strictSame([MAC.settingsDirectory, WINDOWS.settingsDirectory], ['/etc', undefined])
  t.strictSame([await isRead(WINDOWS), await isRead(WINDOWS, { WAITER_SITE_CONFIG: file })], [false, true])
})
