/** Copies the commands of "Several teams" and "Backups" in one-server.md. Only ../one-server.test.ts may start it. */
import assert from 'node:assert'
import { execFile } from 'node:child_process'
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { promisify } from 'node:util'
import { eventually, makeCertificate, request } from '@waiter/testkit'
import t from 'tap'

assert.match(readFileSync('/proc/mounts', 'utf8'), /^waiter-test \/etc /m, 'this would change the real /etc')

const timeout = 600_000
const TEAMS = ['red', 'blue']
const NAMES = ['waiter', ...TEAMS].map(name => `${name}.example.com`)
const CERTIFICATE = '/etc/waiter/tls/site.pem'
const PRELUDE = `sudo() { "$@"; }; waiter() { '${process.execPath}' '${resolve('packages/cli/bin/waiter.mjs')}' "$@"; }`

function readBlocks(heading: string): string[] {
  const section = readFileSync('docs/operations/one-server.md', 'utf8')
    .split('\n## ')
    .find(text => text.startsWith(heading))
  return [...section.matchAll(/```\w+\n(.*?)```/gs)].map(([, text]) => text)
}

const [setup, settings, deploy] = readBlocks('Several teams')

/** Runs commands in a user's home directory, which is also the folder of that user's site. */
async function runAs(user: string, commands: string): Promise<string> {
  const cwd = `/run/home/${user}`
  mkdirSync(cwd, { recursive: true })
  const trust = { NODE_EXTRA_CA_CERTS: CERTIFICATE, CURL_CA_BUNDLE: CERTIFICATE }
  const env = {
    ...trust,
    HOME: cwd,
    XDG_CONFIG_HOME: `${cwd}-config`,
    PATH: `${import.meta.dirname}:${process.env.PATH}`,
  }
  return (await promisify(execFile)('bash', ['-ec', `${PRELUDE}\n${commands}`], { cwd, env })).stdout
}

t.setTimeout(timeout)
t.test('two teams get keys, and deploy their sites over HTTPS', { timeout }, async t => {
  for (const folder of ['/run/systemd/system', '/etc/waiter/tls']) mkdirSync(folder, { recursive: true })
  appendFileSync('/etc/hosts', `\n127.0.0.1 ${NAMES.join(' ')}\n`)
  // This network has no certificate authority. Setup keeps a certificate that it finds.
  const { cert, key } = await makeCertificate({ names: NAMES })
  writeFileSync(CERTIFICATE, `${cert}\n${key}`)
  const printed = await runAs('root', setup.replace(' --acme example.com', ''))

  for (const team of TEAMS) {
    const key = new RegExp(`key of ${team} is (\\w+)`).exec(printed)?.[1]
    const files = `echo 'The site of red' > index.html; cat > waiter-app.yaml <<'END'\n${settings}END\n`
    const commands = `${files}echo ${key} | ${deploy}`.replaceAll(/\bred\b/g, team)
    t.match(await runAs(team, commands), new RegExp(` 301 .*The site of ${team}`, 's'))
  }
  await t.rejects(runAs('blue', 'waiter update red-site --version 2'), { code: 1 })

  await runAs('root', 'waiter --config /etc/waiter/admin.json delete --in-use red-site')
  const visit = () => request({ port: 443, tls: true, headers: { host: 'red.example.com' } })
  await t.resolves(eventually(async () => (await visit()).status === 401 || undefined, 'a 401 for the deleted site'))

  await runAs('root', "sed -i '/user: blue/d' /etc/waiter/waiter.yaml; systemctl reload waiter")
  await t.rejects(runAs('blue', 'waiter show blue-site'), { stderr: /401|log ?in/i })
})

t.test('a new server gets back an application with its secret and its data', { timeout }, async t => {
  const [backUp, , restore] = readBlocks('Backups')
  const home = '/run/home/red'
  const cmd = 'echo $WORD >> $WAITER_DATA/index.html; exec python3 -m http.server -d $WAITER_DATA $PORT'
  writeFileSync(`${home}/waiter-app.yaml`, JSON.stringify({ cmd, 'data-directory': true }))
  await runAs(
    'red',
    'printf hush | waiter secrets set shop WORD --create; waiter deploy --name shop --host red.example.com --public',
  )
  await runAs('root', `${backUp}mkdir saved; cp -r --parents /etc/waiter /var/backups/waiter saved`)
  await runAs(
    'root',
    'waiter setup --undo --yes; rm -r /etc/waiter /var/{lib,backups}/waiter; waiter setup --accounts --yes',
  )
  await runAs('root', restore.replace('FILE', '*'))
  t.equal(await runAs('red', 'curl -fsS https://red.example.com/'), 'hush\nhush\n', 'each server has added a line')
  t.match(await runAs('red', 'waiter status'), /shop +running/)
})
