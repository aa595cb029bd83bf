/** Plans the accounts of services. Root runs Waiter, so that the services of each user get an account of their own. */
import { lstatSync, readdirSync, statSync } from 'node:fs'
import { cliError } from '../errors.ts'
import { execute, fileStep, MARK, type Machine, type Step, UNITS } from './machine.ts'

export type Accounts =
  /** Waiter creates an account for each user. A new server gets this. */
  | 'created'
  /** Each user has the machine's account of the same name (`--accounts`). */
  | 'existing'
  /** Waiter and all services run as `waiter`. A server on which Waiter has run so stays so. */
  | 'shared'

const WAITER_DROP_IN = `${UNITS}/waiter.service.d/accounts.conf`
const INSTANCES_DROP_IN = `${UNITS}/waiter-instances.service.d/accounts.conf`
export const ACCOUNT_FILES: readonly string[] = [WAITER_DROP_IN, INSTANCES_DROP_IN]
const DATA_DIRECTORY = '/var/lib/waiter'
/** At the first start, systemd gives these directories to the unit's user. */
const OWN_DIRECTORIES = [DATA_DIRECTORY, '/var/cache/waiter']
/** Waiter writes this file at its first start. */
export const SIGN_OF_USE = '/var/lib/waiter/members.json'
export const HOW_TO_SEPARATE = '/opt/waiter/current/waiter/docs/operations/one-server.md#separate-the-accounts'

const WAITER_AS_ROOT = `${MARK}
[Service]
User=root
AmbientCapabilities=
# Instances pass through this directory to their own.
StateDirectoryMode=0711
`
/** The unit has this setting, so that it also holds for a configuration from another server's backup. */
const CREATES_ACCOUNTS = 'WAITER_SCHEDULER_CONFIG__PROCESS__CREATE_ACCOUNTS'
const CREATION = `Environment=${CREATES_ACCOUNTS}=true
# useradd writes to /etc.
ProtectSystem=true
`
const INSTANCES_AS_ROOT = `${MARK}
[Service]
# Services run as the user waiter too, and must not change their limits.
User=root
ExecStartPre=
ExecStartPre=-/bin/chown root /sys/fs/cgroup/system.slice/system-waiter.slice/cgroup.procs
`

/** A server keeps the accounts with which it has run, because its files belong to them. */
export function chooseAccounts(machine: Machine, wantsExisting: boolean): Accounts {
  const present = findAccounts(machine)
  if (!wantsExisting || present === 'existing') return present
  if (present === 'created' && !(machine.has(WAITER_DROP_IN) && machine.has(SIGN_OF_USE))) return 'existing'
  throw cliError(
    'setup',
    present === 'shared'
      ? `--accounts is for a new server, but Waiter has run here as the user waiter. See ${HOW_TO_SEPARATE}`
      : "--accounts is for a new server. This one already runs each user's services under an account of their own, so leave it out.",
  )
}

function findAccounts(machine: Machine): Accounts {
  const dropIn = machine.read(WAITER_DROP_IN)
  if (dropIn !== undefined) return dropIn.includes(CREATES_ACCOUNTS) ? 'created' : 'existing'
  // Services that ran as the user `waiter` could write the files that root would trust.
  const isShared = OWN_DIRECTORIES.some(path => machine.has(path) && statSync(machine.locate(path)).uid !== 0)
  if (isShared) return 'shared'
  // The operator may have let root run the unit.
  return machine.has(`${UNITS}/waiter.service`) && machine.has(SIGN_OF_USE) ? 'existing' : 'created'
}

export function planAccounts(machine: Machine, accounts: Accounts): readonly Step[] {
  if (accounts === 'shared') return []
  const unit = accounts === 'created' ? WAITER_AS_ROOT + CREATION : WAITER_AS_ROOT
  const files = [
    [INSTANCES_DROP_IN, 'root owns the cgroups of instances', INSTANCES_AS_ROOT],
    [WAITER_DROP_IN, "Waiter runs as root, and each user's services under an account of their own", unit],
  ] as const
  return [
    ...(accounts === 'created' ? planTakeOver(machine) : []),
    ...files
      .filter(([path, , text]) => machine.read(path) !== text)
      .map(([path, purpose, text]) => fileStep(machine, path, purpose, text)),
  ]
}

/** Adapts a file of `deploy/systemd`. Only a Waiter that runs as `waiter` reads the configuration through its group. */
export function adaptToAccounts(template: string, accounts: Accounts): string {
  return accounts === 'shared'
    ? template.replace(/^(d \/etc\/waiter +)0700 root root/m, (_, head) => `${head}0750 root waiter`)
    : template
}

/**
 * Takes the files that come from a server with a shared account away from that account. Waiter gives each data directory
 * to its user when the application starts.
 */
function planTakeOver(machine: Machine): readonly Step[] {
  if (!machine.has(DATA_DIRECTORY)) return []
  return readdirSync(machine.locate(DATA_DIRECTORY)).flatMap(name => {
    const path = machine.locate(`${DATA_DIRECTORY}/${name}`)
    const uid = lstatSync(path, { throwIfNoEntry: false })?.uid ?? 0
    if (uid === 0) return []
    // The kept paths of an image belong to the image's user, who may have the same id. The top changes last, so that
    // a second run completes an interrupted one.
    const files = ['-depth', '-uid', String(uid), '!', '-regex', '.*/app-data/[^/]+[.]kept/paths/.*']
    const run = (): void => void execute('find', path, ...files, '-exec', 'chown', '-h', '0:0', '{}', '+')
    return [{ text: `give ${DATA_DIRECTORY}/${name} to root`, run }]
  })
}
