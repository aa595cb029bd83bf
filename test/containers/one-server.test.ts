// Follows the five commands of docs/operations/one-server.md, and the opening of https.md. The changes to /etc, /opt and
// /var stay in memory.
import { exec } from 'node:child_process'
import { existsSync, linkSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { promisify } from 'node:util'
import t from 'tap'
import { readExamples } from '../support/console-examples.ts'
import { startPebble } from '../support/pebble.ts'
import { engine, IMAGES } from './fixture.ts'

const SITE = 'www.example.com'
const VISIT = `curl -sS --cacert /run/root.pem --resolve ${SITE}:443:127.0.0.1 https://${SITE}/`
const PRELUDE = `sudo() { "$@"; }; waiter() { '${process.execPath}' packages/cli/bin/waiter.mjs "$@"; }`

// The folder has the stand-in for `systemctl`.
const env = { ...process.env, PATH: `${import.meta.dirname}/../one-server:${process.env['PATH']}` }
const shell = async (command: string): Promise<string> =>
  (await promisify(exec)(`${PRELUDE}; ${command}`, { env, shell: 'bash' })).stdout

const pebble = await startPebble()
t.teardown(() => pebble.stop())
pebble.routerPorts = [80]
t.afterEach(test => {
  if (!test.passing() && existsSync('/run/journal')) t.comment(readFileSync('/run/journal', 'utf8').slice(-8_000))
})

t.test('five commands lead from an empty machine to an HTTPS site from an image', async t => {
  const section = /## From an empty machine.*?\n## /s.exec(readFileSync('docs/operations/one-server.md', 'utf8'))?.[0]
  const commands = readExamples(section ?? '').map(({ command }) => command)
  t.match(commands, [
    /apt-get update/,
    /apt-get install docker\.io/,
    /npm install -g/,
    /waiter setup/,
    /waiter .*deploy/,
  ])
  t.equal(commands.length, 5)
  const [setup = '', deploy = ''] = commands.slice(3)

  mkdirSync('/run/systemd/system', { recursive: true })
  usePebble()
  const plan = await shell(setup.replace('--containers', `--containers ${placeSocket()}`))
  t.match(plan, /Waiter runs as root.*Waiter is running/s)
  const complaints = await shell('systemd-analyze verify /etc/systemd/system/waiter.service podman.socket 2>&1 || true')
  t.notMatch(complaints, /containers\.conf|waiter\.conf/)
  t.equal(await shell('id -nG waiter'), 'waiter\n', 'no service has access to the engine')

  const printed = await shell(deploy.replace(/--image \S+/, `--image ${IMAGES.fixedPort}`))
  t.equal(printed.trim().split('\n').at(-1), `https://${SITE}/`)
  writeFileSync('/run/root.pem', pebble.root)
  t.equal(await shell(VISIT), '1')
  t.match(await engine.containers(), [{ State: 'running' }])

  const command = 'create plain --cmd true --version 1 --cpus 0.1 --mem 64 --run-as-user waiter --wait'
  await t.rejects(shell(`waiter --config /etc/waiter/admin.json ${command}`), /allow-commands is false/)
  await shell('waiter setup --undo --yes')
  t.strictSame(await engine.containers(), [])
  t.notOk(existsSync('/etc/systemd/system/waiter.service.d/containers.conf'))
})

t.test('the page about HTTPS opens with a command that gives a folder a certificate', async t => {
  const [, setup = ''] = /```sh\n(.*?)\n```/s.exec(readFileSync('docs/operations/https.md', 'utf8')) ?? []
  // The undo of the first test has kept the configuration and the data.
  for (const folder of ['/etc/waiter', '/var/lib/waiter']) rmSync(folder, { recursive: true })
  usePebble()
  t.match(await shell(setup), /Waiter is running/)
  await shell(`waiter --config /etc/waiter/admin.json deploy examples/hello --host ${SITE} --public`)
  t.match(await shell(VISIT), /^Hello from process/)
  const proxied = `-H 'host: ${SITE}' -H 'x-forwarded-for: 192.0.2.7' -H 'x-forwarded-proto: http'`
  t.equal(await shell(`curl -sS -o /dev/null -w '%{redirect_url}' ${proxied} http://127.0.0.1/a`), `https://${SITE}/a`)
  await shell('waiter setup --undo --yes')
})

/** Setup knows Podman by the path of its socket. This `/run` is private, so the path leads to the test's own engine. */
function placeSocket(): string {
  if (engine.kind === 'docker') return engine.socket
  mkdirSync('/run/podman', { mode: 0o700 })
  linkSync(engine.socket, '/run/podman/podman.sock')
  return '/run/podman/podman.sock'
}

/** Replaces Let's Encrypt before Waiter starts, as `systemctl edit` would. */
function usePebble(): void {
  writeFileSync('/run/pebble.pem', readFileSync(pebble.settings['ca-file']))
  const lines = Object.entries({ ...pebble.settings, 'ca-file': '/run/pebble.pem' }).map(([key, value]) => {
    const name = `WAITER_ACME__${key.toUpperCase().replaceAll('-', '_')}`
    return `Environment=${name}=${typeof value === 'string' ? value : JSON.stringify(value)}\n`
  })
  mkdirSync('/etc/systemd/system/waiter.service.d', { recursive: true })
  writeFileSync('/etc/systemd/system/waiter.service.d/pebble.conf', `[Service]\n${lines.join('')}`)
}
