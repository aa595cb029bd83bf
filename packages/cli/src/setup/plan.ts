/** Plans the steps that bring the machine to its desired state. Planning changes nothing. */
import { readdirSync, rmdirSync } from 'node:fs'
import { dirname } from 'node:path'
import { cliError } from '../errors.ts'
import { ACCOUNT_FILES, type Accounts, adaptToAccounts, planAccounts } from './accounts.ts'
import { planAcmeSection } from './acme-section.ts'
import { activationStep, CURRENT, PREVIOUS } from './activate.ts'
import { CONTAINER_FILES, type ContainersPlan } from './containers.ts'
import { planFirstFiles } from './first-files.ts'
import { commandStep, MARK, type Machine, removalStep, type Step, UNITS } from './machine.ts'
import { copyRelease, nameRelease, readTemplate } from './release.ts'

const PROGRAMS = '/opt/waiter'
const RELEASES = `${PROGRAMS}/releases`
const SYSCTL = '/etc/sysctl.d/60-waiter.conf'
const ENABLED_UNITS = ['waiter.service', 'waiter-backup.timer']
/** `waiter.service` starts this unit. */
const INSTANCES_UNIT = 'waiter-instances.service'
/** Maps the files in `deploy/systemd` to their installation paths. */
const MANAGED_FILES = {
  'sysusers.conf': '/etc/sysusers.d/waiter.conf',
  'tmpfiles.conf': '/etc/tmpfiles.d/waiter.conf',
  'sysctl.conf': SYSCTL,
  'needrestart.conf': '/etc/needrestart/conf.d/waiter.conf',
  'waiter.service': `${UNITS}/waiter.service`,
  [INSTANCES_UNIT]: `${UNITS}/${INSTANCES_UNIT}`,
  'waiter-backup.service': `${UNITS}/waiter-backup.service`,
  'waiter-backup.timer': `${UNITS}/waiter-backup.timer`,
}
const OWN_FILES = [...Object.values(MANAGED_FILES), ...CONTAINER_FILES, ...ACCOUNT_FILES]

/** Plans an installation or an upgrade. Both use the same steps, and skip files that are already correct. */
export function planSetup(
  machine: Machine,
  acmeDomains: string | undefined,
  containers: ContainersPlan | undefined,
  accounts: Accounts,
): readonly Step[] {
  refuseForeignFiles(machine)
  const { rootOption } = machine
  const release = `releases/${nameRelease()}`
  return [
    ...planCopy(machine, `${PROGRAMS}/${release}`),
    // A unit without these files would count as one of an earlier setup.
    ...planAccounts(machine, accounts),
    ...Object.entries(MANAGED_FILES)
      .map(([name, path]) => ({ path, content: adaptToAccounts(readTemplate(name), accounts) }))
      .filter(({ path, content }) => machine.read(path) !== content)
      .map(({ path, content }) => ({ text: `write ${path}`, run: () => machine.write(path, content) })),
    commandStep('create the user if it is missing', 'systemd-sysusers', ...rootOption, 'waiter.conf'),
    commandStep('create missing directories', 'systemd-tmpfiles', ...rootOption, '--create', 'waiter.conf'),
    ...planFirstFiles(machine),
    ...planAcmeSection(machine, acmeDomains),
    ...(containers?.files ?? []),
    commandStep('start at boot', 'systemctl', ...rootOption, 'enable', ...ENABLED_UNITS),
    ...ifBooted(
      machine,
      commandStep('set net.ipv4.tcp_migrate_req', 'sysctl', '--ignore', `--load=${SYSCTL}`),
      READ_UNITS,
      ...(containers?.starts ?? []),
    ),
    // A process gets its groups only when it starts.
    activationStep(machine, release, { restarts: containers !== undefined }),
    ...ifBooted(machine, commandStep('schedule backups', 'systemctl', 'start', 'waiter-backup.timer')),
    ...listOldReleases(machine, release).map(old => removalStep(machine, `${PROGRAMS}/${old}`)),
  ]
}

export function planUndo(machine: Machine): readonly Step[] {
  refuseForeignFiles(machine)
  const units = ENABLED_UNITS.filter(unit => machine.has(`${UNITS}/${unit}`))
  const paths = [...OWN_FILES, CURRENT, PREVIOUS, RELEASES].filter(path => machine.has(path))
  if (paths.length === 0) return []
  const options = machine.isBooted ? ['--now'] : machine.rootOption
  return [
    ...units.map(unit => commandStep('turn off', 'systemctl', ...options, 'disable', unit)),
    ...(machine.has(`${UNITS}/${INSTANCES_UNIT}`)
      ? ifBooted(machine, commandStep('turn off', 'systemctl', 'stop', INSTANCES_UNIT))
      : []),
    ...paths.map(path => removalStep(machine, path)),
    ...[PROGRAMS, ...ACCOUNT_FILES.map(file => dirname(file))]
      .filter(path => machine.has(path))
      .map(path => ({
        text: `remove ${path} if it is empty`,
        run: () => {
          if (readdirSync(machine.locate(path)).length === 0) rmdirSync(machine.locate(path))
        },
      })),
    ...ifBooted(machine, READ_UNITS),
  ]
}

const READ_UNITS = commandStep('read the units', 'systemctl', 'daemon-reload')

function ifBooted(machine: Machine, ...steps: readonly Step[]): readonly Step[] {
  return machine.isBooted ? steps : []
}

function planCopy(machine: Machine, folder: string): readonly Step[] {
  if (machine.has(folder)) return []
  return [{ text: `copy this Waiter and its Node to ${folder}`, run: () => machine.replace(folder, copyRelease) }]
}

/** Lists all releases except the new one and its predecessor. */
function listOldReleases(machine: Machine, release: string): readonly string[] {
  if (!machine.has(RELEASES)) return []
  const current = machine.readLink(CURRENT)
  const previous = current === release ? machine.readLink(PREVIOUS) : current
  return readdirSync(machine.locate(RELEASES))
    .filter(name => /-[0-9a-f]{8}(?:\.new|\.removed)*$/.test(name))
    .map(name => `releases/${name}`)
    .filter(found => found !== release && found !== previous)
}

function refuseForeignFiles(machine: Machine): void {
  const foreign = OWN_FILES.filter(path => machine.read(path)?.startsWith(MARK) === false)
  if (foreign.length > 0)
    throw cliError(
      'setup',
      `waiter setup did not write ${foreign.join(', ')}. Stop that Waiter and move this away first.`,
    )
}
