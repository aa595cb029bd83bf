/** Plans `--accounts`: root runs Waiter, so that each service runs under the account of its user. */
import { statSync } from 'node:fs'
import { cliError } from '../errors.ts'
import { fileStep, MARK, type Machine, type Step, UNITS } from './machine.ts'

const WAITER_DROP_IN = `${UNITS}/waiter.service.d/accounts.conf`
const INSTANCES_DROP_IN = `${UNITS}/waiter-instances.service.d/accounts.conf`
export const ACCOUNT_FILES: readonly string[] = [WAITER_DROP_IN, INSTANCES_DROP_IN]
/** At the first start, systemd gives these directories to the unit's user. */
const OWN_DIRECTORIES = ['/var/lib/waiter', '/var/cache/waiter']

const WAITER_AS_ROOT = `${MARK}
[Service]
User=root
AmbientCapabilities=
# Instances pass through this directory to their own.
StateDirectoryMode=0711
`
const INSTANCES_AS_ROOT = `${MARK}
[Service]
# Services run as the user waiter too, and must not change their limits.
User=root
ExecStartPre=
ExecStartPre=-/bin/chown root /sys/fs/cgroup/system.slice/system-waiter.slice/cgroup.procs
`

export function hasAccounts(machine: Machine): boolean {
  return machine.has(WAITER_DROP_IN)
}

export function planAccounts(machine: Machine): readonly Step[] {
  // Services that ran as the user `waiter` could write the files that root would trust.
  if (OWN_DIRECTORIES.some(path => machine.has(path) && statSync(machine.locate(path)).uid !== 0))
    throw cliError(
      'setup',
      '--accounts is for a new server, but Waiter has run here as the user waiter. Set up a new one, and restore a backup there.',
    )
  return [
    fileStep(machine, INSTANCES_DROP_IN, 'root owns the cgroups of instances', INSTANCES_AS_ROOT),
    fileStep(machine, WAITER_DROP_IN, 'Waiter runs as root, and each service as its user', WAITER_AS_ROOT),
  ]
}
