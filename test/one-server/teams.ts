/** Copies the commands of "Several teams" in docs/operations/one-server.md. Only ../one-server.test.ts may start it. */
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

const section = /## Several teams.*?\n## /s.exec(readFileSync('docs/operations/one-server.md', 'utf8'))?.[0] ?? ''
const [setup = '', settings = '', deploy = ''] = [...section.matchAll(/```\w+\n(.*?)```/gs)].map(([, text]) => text)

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
