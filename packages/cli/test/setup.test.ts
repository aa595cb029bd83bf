import { X509Certificate } from 'node:crypto'
import { chmodSync, chownSync, statSync } from 'node:fs'
import { totalmem } from 'node:os'
import t from 'tap'
import { parse } from 'yaml'
import { loadSettings } from '../../server/src/config/load-settings.ts'
import { adaptToAccounts, chooseAccounts, planAccounts } from '../src/setup/accounts.ts'
import { planAcmeSection } from '../src/setup/acme-section.ts'
import { planContainers } from '../src/setup/containers.ts'
import { planFirstFiles } from '../src/setup/first-files.ts'
import { renderLimits } from '../src/setup/limits.ts'
import { Machine } from '../src/setup/machine.ts'
import { copyRelease, readTemplate } from '../src/setup/release.ts'
import { createCommandLine } from './support/command-line.ts'

const PODMAN = '/run/podman/podman.sock'

/** Makes a machine look as if Waiter had run there under the account `waiter`. */
function share(machine: Machine): Machine {
  machine.write('/var/lib/waiter/members.json', '')
  if (process.getuid?.() === 0) chownSync(machine.locate('/var/lib/waiter'), 999, 999)
  return machine
}

const cli = createCommandLine('')
t.teardown(() => cli.remove())

t.test('a unit that somebody else wrote is neither replaced nor removed', async t => {
  const machine = new Machine(`${cli.directory}/foreign`)
  machine.write('/etc/systemd/system/waiter.service', '[Unit]\n')
  for (const undo of [[], ['--undo']]) {
    const run = await cli.runHere(['setup', '--root', machine.locate('/'), '--yes', ...undo])
    t.match(run, { code: 1, stderr: /did not write \/etc\/systemd\/system\/waiter\.service/ })
  }
  t.equal(machine.read('/etc/systemd/system/waiter.service'), '[Unit]\n')
})

t.test('an upgrade keeps the configuration and the release that runs', async t => {
  const machine = new Machine(`${cli.directory}/upgrade`)
  machine.write('/etc/waiter/waiter.yaml', 'port: 8080\n')
  for (const name of ['1-aaaaaaaa', '2-bbbbbbbb', '3-cccccccc.new', 'notes'])
    machine.write(`/opt/waiter/releases/${name}/file`, '')
  machine.link('/opt/waiter/current', 'releases/2-bbbbbbbb')
  const { stdout } = await cli.runHere(['setup', '--root', machine.locate('/')])
  t.strictSame(stdout.match(/(?<=remove \/opt\/waiter\/releases\/).*/g), ['1-aaaaaaaa', '3-cccccccc.new'])
  t.notMatch(stdout, '/etc/waiter/')
  t.match(stdout, 'write /etc/needrestart/conf.d/waiter.conf')
})

t.test('a command that runs from its sources does not install an older build', async t => {
  t.throws(() => copyRelease(`${cli.directory}/release`), /this checkout is not built/)
})

t.test('reload says what it needs when no supervisor runs', async t => {
  t.match(await cli.runHere(['reload']), { code: 1, stderr: /cannot reload: .*--data-dir.*waiter supervise/ })
})

t.test('setup offers automatic certificates, and --acme adds its section once', async t => {
  const machine = new Machine(`${cli.directory}/acme`)
  const file = '/etc/waiter/waiter.yaml'
  const plan = (...args: string[]) => cli.runHere(['setup', '--root', machine.locate('/'), ...args])
  machine.write(file, 'port: 80')
  t.match((await plan()).stdout, /add --acme and your domain/)
  t.match((await plan('--acme', 'example.com')).stdout, /add acme to .* and you agree to https/)
  t.match(await plan('--acme', 'https://example.com'), { stderr: /is not a domain/ })
  for (let round = 0; round < 2; round++)
    for (const step of planAcmeSection(machine, 'Example.com, example.org')) await step.run()
  t.equal(machine.read(file), 'port: 80\nacme:\n  agree-to-terms: true\n  domains: [example.com, example.org]\n')
  t.notMatch((await plan()).stdout, /--acme|add acme/)
  t.match(await plan('--acme', 'example.net'), { code: 1, stderr: /already has a section acme/ })
})

t.test('the self-signed placeholder outlasts the server, because nothing renews it', async t => {
  const machine = new Machine(`${cli.directory}/placeholder`)
  await planFirstFiles(machine)[0]!.run()
  const { validToDate } = new X509Certificate(machine.read('/etc/waiter/tls/site.pem')!)
  t.ok(validToDate.getFullYear() > new Date().getFullYear() + 90)
})

t.test('only --containers grants the socket to a shared account, and the plan says that it gives root', async t => {
  const machine = share(new Machine(`${cli.directory}/podman`))
  const plan = (...args: string[]) => cli.runHere(['setup', '--root', machine.locate('/'), ...args])
  const { stdout: without } = await plan()
  t.match(without, /add --containers/)
  t.notMatch(without, /containers\.conf|podman\.socket/)
  t.match(await plan('--containers'), { code: 1, stderr: /socket of Docker or Podman/ })
  t.match(await plan('--containers', 'docker.sock'), { stderr: /is not an absolute path/ })
  t.match(await plan('--containers', '/run/absent.sock'), { code: 1, stderr: /is not a socket/ })
  const { stdout } = await plan('--containers', PODMAN)
  t.match(stdout, /podman\.socket\.d\/waiter\.conf.*can become root.*allow-commands to false/s)
})

t.test(
  '--containers adds its section once, and only on a new server refuses commands and separates owners',
  async t => {
    for (const hasRun of [false, true]) {
      const machine = new Machine(`${cli.directory}/section-${hasRun}`)
      machine.write('/etc/waiter/waiter.yaml', 'port: 80')
      if (hasRun) machine.write('/var/lib/waiter/members.json', '')
      for (const wanted of [PODMAN, true] as const)
        for (const step of planContainers(machine, wanted, 'shared').files)
          if (!step.text.includes('systemctl')) await step.run()
      t.equal(
        machine.read('/etc/waiter/waiter.yaml'),
        `port: 80\nscheduler-config:\n  containers:\n    socket: ${PODMAN}\n    allow-commands: ${hasRun}\n    separate-owners: true\n`,
      )
      t.throws(() => planContainers(machine, '/run/other.sock', 'shared'), /already has a section scheduler-config/)
      const { stdout } = await cli.runHere(['setup', '--root', machine.locate('/'), '--undo'])
      t.match(stdout, /remove .*\/containers\.conf\n.*remove .*podman\.socket\.d\/waiter\.conf/)
    }
  },
)

t.test('a new server separates the accounts, and its services get no access to the engine', async t => {
  const machine = new Machine(`${cli.directory}/accounts`)
  const plan = (...args: string[]) => cli.runHere(['setup', '--root', machine.locate('/'), ...args])
  const { stdout } = await plan('--containers', PODMAN)
  t.match(stdout, /accounts\.conf: Waiter runs as root.*starts after the engine.*Waiter will refuse them/s)
  t.notMatch(stdout, /useradd|group waiter/)
  t.match((await plan('--accounts')).stdout, /accounts\.conf: Waiter runs as root.*useradd/s)
  t.notMatch((await plan('--accounts', '--containers', PODMAN)).stdout, /group waiter|refuse them/)
  t.match(await plan('--accounts', '--undo'), { code: 2 })
  for (const step of planAccounts(machine, 'created')) await step.run()
  t.match((await plan('--undo')).stdout, /waiter\.service\.d\/accounts\.conf\n.*instances\.service\.d\/accounts\.conf/)
})

t.test('a server keeps the accounts with which it has run', async t => {
  for (const accounts of ['created', 'existing', 'shared'] as const) {
    const machine = new Machine(`${cli.directory}/kept-${accounts}`)
    for (const step of planAccounts(machine, accounts)) await step.run()
    if (accounts === 'shared') share(machine)
    else machine.write('/var/lib/waiter/members.json', '')
    t.equal(chooseAccounts(machine, false), accounts)
    if (accounts === 'existing') t.equal(chooseAccounts(machine, true), accounts)
    else t.throws(() => chooseAccounts(machine, true), /--accounts is for a new server/)
    const { stdout } = await cli.runHere(['setup', '--root', machine.locate('/')])
    t.notMatch(stdout, /accounts\.conf|stops all instances/)
    t.equal(stdout.includes('#separate-the-accounts'), accounts === 'shared')
    const mode = /^d \/etc\/waiter +(.*)/m.exec(adaptToAccounts(readTemplate('tmpfiles.conf'), accounts))?.[1]
    t.equal(mode, accounts === 'shared' ? '0750 root waiter' : '0700 root root')
  }
})

t.test('the limits of a new installation follow from the size of the machine', async t => {
  for (const [memGib, mem, pids] of [
    [1, 1_024, 2_048],
    [8, 4_096, 8_192],
    [256, 131_072, 16_384],
  ] as const)
    t.strictSame(parse(renderLimits({ memBytes: memGib * 2 ** 30, diskBytes: 40e9 })), {
      scaling: { 'standby-mem': memGib * 256, quotas: { '*': { mem }, waiter: {} } },
      'scheduler-config': { process: { 'user-pids-max': pids, 'data-directory-bytes-max': 20e9 } },
    })
})

t.test('a new installation gets limits, and keeps them when --containers follows', async t => {
  const machine = new Machine(`${cli.directory}/limits`)
  const file = machine.locate('/etc/waiter/waiter.yaml')
  for (const step of planFirstFiles(machine)) await step.run()
  chmodSync(file, 0o640)
  for (let round = 0; round < 2; round++)
    for (const step of planContainers(machine, PODMAN, 'created').files)
      if (!step.text.includes('systemctl')) await step.run()
  t.match(loadSettings(file), {
    scaling: { 'standby-mem': Math.floor(totalmem() / 2 ** 22), quotas: { '*': { mem: Number } } },
    'scheduler-config': {
      process: { 'user-pids-max': Number },
      containers: { socket: PODMAN, 'separate-owners': true },
    },
  })
  t.equal(statSync(file).mode & 0o777, 0o640)
})
