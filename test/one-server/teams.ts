/** Copies the commands for teams, backups and accounts from one-server.md. Only ../one-server.test.ts may start it. */
import assert from 'node:assert'
import { execFile } from 'node:child_process'
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { promisify } from 'node:util'
import { eventually, request } from '@waiter/testkit'
import t from 'tap'

assert.match(readFileSync('/proc/mounts', 'utf8'), /^waiter-test \/etc /m, 'this would change the real /etc')

const timeout = 600_000
const TEAMS = ['red', 'blue']
const NAMES = ['waiter', ...TEAMS].map(name => `${name}.example.com`)
const CERTIFICATE = '/etc/waiter/tls/site.pem'
const AUTHORITY = '/run/authority.pem'
/** The server's address. The network `afar` reaches it as another machine would. */
const SERVER = '192.0.2.1'
const NETWORK = `
ip netns add afar
ip link add near type veth peer name far netns afar
ip address add ${SERVER}/24 dev near; ip link set near up
ip -n afar address add 192.0.2.2/24 dev far; ip -n afar link set far up`
const NEW_KEY = 'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes'
/** This network has no ACME server. Setup keeps a certificate that it finds. */
const CERTIFY = `
${NEW_KEY} -subj /CN=authority -keyout authority.key -out ${AUTHORITY}
${NEW_KEY} -subj /CN=site -CA ${AUTHORITY} -CAkey authority.key -keyout - \\
  -addext subjectAltName=${NAMES.map(name => `DNS:${name}`).join()} > ${CERTIFICATE}`
const WIPE = 'waiter setup --undo --yes; rm -r /etc/waiter /var/{lib,backups}/waiter; userdel waiter-red'
const ADMIN = 'waiter --config /etc/waiter/admin.json'
const PRELUDE = `sudo() { "$@"; }; waiter() { '${process.execPath}' '${resolve('packages/cli/bin/waiter.mjs')}' "$@"; }`

function readBlocks(heading: string): string[] {
  const section = readFileSync('docs/operations/one-server.md', 'utf8')
    .split('\n## ')
    .find(text => text.startsWith(heading))
  return [...section.matchAll(/```\w+\n(.*?)```/gs)].map(([, text]) => text)
}

const [setup, settings, deploy] = readBlocks('Several teams')

/** Runs commands in a user's home directory, which is also the folder of that user's site. Only root is on the server. */
async function runAs(user: string, commands: string): Promise<string> {
  const cwd = `/run/home/${user}`
  mkdirSync(cwd, { recursive: true })
  const trust = { NODE_EXTRA_CA_CERTS: AUTHORITY, CURL_CA_BUNDLE: AUTHORITY }
  const env = {
    ...trust,
    HOME: cwd,
    XDG_CONFIG_HOME: `${cwd}-config`,
    PATH: `${import.meta.dirname}:${process.env.PATH}`,
  }
  const [program, ...args] = [...(user === 'root' ? [] : ['nsenter', '--net=/run/netns/afar']), 'bash', '-ec']
  return (await promisify(execFile)(program, [...args, `${PRELUDE}\n${commands}`], { cwd, env })).stdout
}

/** Lists the files of Waiter and of applications that an account can read, even if it has to guess their names. */
async function listReadable(account: string): Promise<string[]> {
  const asAccount = `setpriv --reuid ${account} --regid ${account} --init-groups`
  const check = `while read -r file; do [ ! -r "$file" ] || echo "$file"; done`
  // Every instance runs `prelude.sh`, which is the same on all servers.
  const files = 'find /etc/waiter /var/lib/waiter /var/backups/waiter -type f ! -empty ! -name prelude.sh'
  return (await runAs('root', `${files} | ${asAccount} sh -c '${check}'`)).split('\n').slice(0, -1)
}

/** Returns the owners of those files, each once. */
async function listOwnersReadBy(account: string): Promise<string[]> {
  const files = await listReadable(account)
  const lines = files.length === 0 ? '' : await runAs('root', `stat -c '%U %n' ${files.join(' ')} || true`)
  return [...new Set(lines.match(/^root .*|^\S+/gm))]
}

t.setTimeout(timeout)
t.test('two teams get keys, and deploy their sites over HTTPS', { timeout }, async t => {
  for (const folder of ['/run/systemd/system', '/etc/waiter/tls']) mkdirSync(folder, { recursive: true })
  appendFileSync('/etc/hosts', `\n${SERVER} ${NAMES.join(' ')}\n`)
  await runAs('root', NETWORK + CERTIFY)
  const printed = await runAs('root', setup.replace(' --acme example.com', ''))

  for (const team of TEAMS) {
    const key = new RegExp(`key of ${team} is (\\w+)`).exec(printed)?.[1]
    const files = `echo 'The site of red' > index.html; cat > waiter-app.yaml <<'END'\n${settings}END\n`
    const commands = `${files}echo ${key} | ${deploy}`.replaceAll(/\bred\b/g, team)
    t.match(await runAs(team, commands), new RegExp(` 301 .*The site of ${team}`, 's'))
  }
  await t.rejects(runAs('blue', 'waiter update red-site --version 2'), { code: 1 })
  for (const account of ['waiter-red', 'waiter-blue']) t.strictSame(await listOwnersReadBy(account), [account])
  t.strictSame(await listOwnersReadBy('waiter'), [], "the administrator's services read nothing either")

  const key = /key of red is (\w+)/.exec(printed)?.[1]
  const call = `curl -sS -u red:${key} http://waiter.example.com/tokens`
  t.match(await runAs('red', call), /only over HTTPS\. Use https:\/\/waiter\.example\.com\//)
  t.match(await runAs('root', call), /red-site/, 'the server itself needs no HTTPS')
  t.match(await runAs('root', 'curl -sS http://red.example.com/'), /The site of red/)
  const auth = { type: 'bearer', bearer: { key } }
  writeFileSync(
    '/run/plain.json',
    JSON.stringify({ clusters: [{ name: 'a', url: 'http://waiter.example.com', auth }] }),
    {
      mode: 0o600,
    },
  )
  const traced = await runAs('red', 'waiter --config /run/plain.json --verbose tokens 2>&1 || true')
  t.match(traced, /Use https:\/\/waiter\.example\.com\//)
  t.strictSame(
    traced.match(/\S+(?= → )/g),
    ['http://waiter.example.com/waiter-auth'],
    'the call with the key stays unsent',
  )

  await runAs('root', `${ADMIN} delete --in-use red-site`)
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
  await runAs('root', `${backUp}mkdir saved; tar -C / -c etc/waiter var/backups/waiter | tar -C saved -x`)
  await runAs('root', `${WIPE}; waiter setup --yes`)
  await runAs('root', restore.replaceAll('FILE', '*'))
  t.equal(await runAs('red', 'curl -fsS https://red.example.com/'), 'hush\nhush\n', 'each server has added a line')
  t.match(await runAs('red', 'waiter status'), /shop +running/)
})

t.test('an application that listens on all addresses answers only through Waiter', { timeout }, async t => {
  const listeners = await runAs('root', 'ss -Hltnp')
  const port = /0\.0\.0\.0:(\d+) .*"python/.exec(listeners)?.[1]
  const call = `curl -fsS http://${SERVER}:${port}/`
  const as = (account: string) => runAs('root', `setpriv --reuid ${account} --regid ${account} --clear-groups ${call}`)
  const CANNOT_CONNECT = { code: 7 }
  for (const step of ['true', 'systemctl reload waiter']) {
    await runAs('root', step)
    await t.rejects(runAs('blue', call), CANNOT_CONNECT, 'another machine')
    await t.rejects(as('waiter-blue'), CANNOT_CONNECT, "another team's service")
    t.equal(await as('waiter-red'), 'hush\nhush\n', 'the application reaches itself')
    t.equal(await runAs('red', 'curl -fsS https://red.example.com/'), 'hush\nhush\n')
  }
  await runAs('root', 'systemctl stop waiter')
  t.equal(await runAs('root', 'nft list tables'), '')
})

t.test(
  'a server with a shared account keeps it through a setup, until its operator separates it',
  { timeout },
  async t => {
    const [, , restore] = readBlocks('Backups')
    const [separate] = readBlocks('Separate the accounts')
    const visit = () => runAs('red', 'curl -fsS https://red.example.com/')
    // These are the owners that the setup of 0.6.0 has left.
    await t.rejects(runAs('root', `${WIPE}; install -d -o waiter /var/lib/waiter; waiter setup --yes`))
    t.match(readFileSync('/run/journal', 'utf8'), /share-account: true.*close-ports: false/s)
    const decide = "sed -i '/^  process:/a\\    close-ports: false\\n    share-account: true' /etc/waiter/waiter.yaml"
    await runAs('root', `${decide}; waiter setup --yes`)
    await runAs(
      'root',
      restore
        .replaceAll('FILE', '*')
        .replace('sudo waiter setup', `${decide}; $&`)
        .replaceAll('sudo waiter setup', 'chown -R waiter: /var/lib/waiter; $&'),
    )
    t.equal(await visit(), 'hush\nhush\n')
    t.ok((await listReadable('waiter')).includes('/var/lib/waiter/cluster-secret'))
    const check = 'waiter up --check --config /etc/waiter/waiter.yaml --data-dir /var/lib/waiter 2>&1'
    t.match(await runAs('root', check), /accepts the configuration/)
    t.match(
      await runAs('root', `! WAITER_SCHEDULER_CONFIG__PROCESS__CLOSE_PORTS=true ${check}`),
      /because root does not run it.*close-ports: false/s,
      "root's check answers for the account that runs Waiter",
    )
    t.match(await runAs('root', 'waiter setup --yes'), /#separate-the-accounts/)
    t.equal(await visit(), 'hush\nhush\n', 'the instance has not started again')

    await runAs('root', separate)
    t.strictSame(await listOwnersReadBy('waiter'), [])
    t.equal(await visit(), 'hush\nhush\nhush\n')
    t.strictSame(await listOwnersReadBy('waiter-red'), ['waiter-red'])
  },
)
