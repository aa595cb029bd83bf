import { resolve } from 'node:path'
import { cliError } from '../errors.ts'
import type { Io } from '../io.ts'
import { type Accounts, chooseAccounts, HOW_TO_SEPARATE } from './accounts.ts'
import { hasAcmeSection } from './acme-section.ts'
import { hasContainersSection, planContainers } from './containers.ts'
import { ADMIN_CONFIG } from './first-files.ts'
import { Machine, type Step } from './machine.ts'
import { planSetup, planUndo } from './plan.ts'

export interface SetupOptions {
  readonly yes?: boolean
  readonly undo?: boolean
  readonly accounts?: boolean
  readonly acme?: string
  readonly containers?: string | true
  readonly root: string
}

const AFTER_SETUP = `Try it: sudo waiter --config ${ADMIN_CONFIG} tokens
Next, publish a site: /opt/waiter/current/waiter/docs/operations/one-server.md`
const ACME_OFFER =
  "For automatic certificates from Let's Encrypt, add --acme and your domain, such as --acme example.com."
const CONTAINERS_OFFER = 'To run images on Docker or Podman, add --containers.'
const ACCOUNTS_REMARKS: Readonly<Record<Accounts, string | undefined>> = {
  created: undefined,
  existing: 'Each user needs an account of the same name on this machine: useradd --system NAME',
  shared: `On this server, services without an image share Waiter's account, and can read its secrets. To separate them, see ${HOW_TO_SEPARATE}`,
}
const AFTER_UNDO = `The accounts, the configuration, the data and the backups are kept. To delete them, run on that system:
  rm -rf /etc/waiter /var/lib/waiter /var/lib/waiter-acme /var/cache/waiter /var/backups/waiter && userdel waiter
  grep '^waiter[-_].*:/nonexistent:' /etc/passwd | cut -d: -f1 | xargs -rn1 userdel`

/** `waiter setup`: prints a plan, and carries it out with `--yes`. */
export async function setUp(io: Io, options: SetupOptions): Promise<void> {
  const { yes = false, undo = false, root } = options
  if (root === '') throw cliError('usage', '--root needs a directory')
  for (const flag of ['accounts', 'acme', 'containers'] as const)
    if (undo && options[flag] !== undefined) throw cliError('usage', `--${flag} and --undo do not go together`)
  const machine = new Machine(resolve(io.workingDirectory, root))
  const { steps, remarks } = plan(machine, options)
  if (steps.length === 0) return io.out('Waiter is not set up here. There is nothing to undo.')
  io.out(machine.rootOption.length === 0 ? 'Plan:' : `Plan, below ${machine.locate('/')}:`)
  for (const [index, { text }] of steps.entries()) io.out(`${String(index + 1).padStart(4)}. ${text}`)
  for (const remark of remarks) io.out(`\n${remark}`)
  if (!yes) return io.out('\nNothing was changed. To carry out the plan, repeat the command as root with --yes.')
  if (process.getuid?.() !== 0)
    throw cliError('setup', 'only root can carry out the plan: repeat the command with sudo')
  await carryOut(steps)
  const state = machine.isBooted
    ? 'Waiter is running.'
    : 'systemd does not run there, so Waiter starts at the next boot.'
  io.out(`\nDone. ${undo ? AFTER_UNDO : `${state}\n${AFTER_SETUP}`}`)
  if (!undo && !machine.has(ADMIN_CONFIG))
    io.err(`waiter: backups fail until you write ${ADMIN_CONFIG} with an administrator's key (docs/reference/cli.md)`)
}

interface Plan {
  readonly steps: readonly Step[]
  readonly remarks: readonly string[]
}

function plan(machine: Machine, options: SetupOptions): Plan {
  try {
    return options.undo ? { steps: planUndo(machine), remarks: [] } : planWithOffers(machine, options)
  } catch (error) {
    const { syscall, code, message } = error as NodeJS.ErrnoException
    if (syscall === undefined) throw error
    throw cliError('setup', `cannot make a plan: ${message}${code === 'EACCES' ? '. Use sudo.' : ''}`, error)
  }
}

function planWithOffers(machine: Machine, options: SetupOptions): Plan {
  const accounts = chooseAccounts(machine, options.accounts === true)
  const containers =
    options.containers === undefined ? undefined : planContainers(machine, options.containers, accounts)
  const remarks = [
    options.acme === undefined && !hasAcmeSection(machine) ? ACME_OFFER : undefined,
    containers?.warning ?? (hasContainersSection(machine) ? undefined : CONTAINERS_OFFER),
    ACCOUNTS_REMARKS[accounts],
  ]
  const steps = planSetup(machine, options.acme, containers, accounts)
  return { steps, remarks: remarks.filter(text => text !== undefined) }
}

async function carryOut(steps: readonly Step[]): Promise<void> {
  // The service user must be able to read what root writes here.
  process.umask(0o022)
  for (const [index, step] of steps.entries()) {
    try {
      await step.run()
    } catch (error) {
      const reason = (error as Error).message.trim()
      throw cliError('setup', `step ${index + 1} failed: ${reason}\nFix this, then repeat the command.`, error)
    }
  }
}
