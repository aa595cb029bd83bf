import { chownSync, mkdirSync, realpathSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  Cgroup,
  type Cgroups,
  DotlessFolder,
  endTree,
  Members,
  makePassable,
  openSharedCgroups,
  type PrivateMount,
  type RelayPlan,
  removeTree,
  type UserIdentity,
} from '@waiter/drivers/process-parts'
import { isFollowed, type TerminalSize } from '@waiter/services'
import type { Labeller } from '../aside/labeller.ts'
import type { ReleaseHost } from '../releases/release-host.ts'
import type { TaskDriver, TaskStart } from './task-driver.ts'

/** The command of a task that runs as a process. */
export interface ProcessCommand {
  readonly command: string
  /** By default, the command runs in its HOME. */
  readonly directory: string | undefined
  readonly mount?: PrivateMount | undefined
  readonly relay?: RelayPlan | undefined
  /** Whether the HOME stays after the task, so that the host can set its files aside. */
  readonly leavesHome?: boolean | undefined
  /** Whether no one else works in the directory, so that a daemon in it belongs to this command. */
  readonly ownsDirectory?: boolean
  /** The variables besides HOME and those that every instance inherits. */
  readonly environment: Readonly<Record<string, string>>
  /** The `run-as-user`, of whose share of the host the command takes. */
  readonly user: string
  readonly identity: UserIdentity | null
  readonly memMb: number
  readonly hasLowPriority?: boolean
  readonly hasInput?: boolean
  /** Whether stderr goes to stdout, which keeps the order of their lines. */
  readonly joinsOutputs?: boolean
  /** The values that are masked in the output, before anything keeps it. */
  readonly masked?: readonly string[]
  readonly terminal?: TerminalSize | undefined
}

/** A keeper starts a task's process with these settings. */
export interface ProcessLaunch extends ProcessCommand {
  readonly shell: string
  readonly openFiles: number | null
  readonly directory: string
  /** The task's HOME. */
  readonly sandbox: string
  readonly cgroup: string | null
  /** The cgroup in which the task gets its share, in each hierarchy. With version 2, it contains `cgroup`. */
  readonly shares: readonly string[]
}

/** The weight of a task with low priority, beside a service of its user. */
const LOW_WEIGHT = 0.1

type ProcessTaskHost = Pick<
  ReleaseHost,
  'shell' | 'openFiles' | 'starterEnvironment' | 'cgroupPlace' | 'userPidsMax' | 'log'
>

/** Runs tasks as processes of this machine. */
export class ProcessTasks implements TaskDriver {
  readonly program: string = fileURLToPath(new URL('process-task-main.ts', import.meta.url))
  readonly #host: ProcessTaskHost
  readonly #dataDir: string
  readonly #labeller: Labeller | undefined
  #opened: { readonly homes: string; readonly cgroups: Cgroups | null } | undefined

  /** @param dataDir the directory of the host's scheduler */
  constructor(host: ProcessTaskHost, dataDir: string, labeller?: Labeller) {
    this.#labeller = labeller
    this.#host = host
    this.#dataDir = dataDir
  }

  async prepare({ id, order, identity, environment, additions }: TaskStart): Promise<() => Promise<ProcessLaunch>> {
    return async () =>
      this.describeCommand(id, {
        command: order.command,
        leavesHome: this.#labeller?.labelTask(join(this.#open().homes, id), order.definition),
        directory: additions.workingDirectory,
        mount: additions.mount,
        relay: additions.relay,
        environment: { HOST: '127.0.0.1', ...environment },
        user: order.definition.effective['run-as-user'],
        identity,
        memMb: order.definition.effective.mem,
        hasInput: isFollowed(order),
        terminal: order.client?.terminal,
      })
  }

  /** Creates the HOME and the cgroup of a task, and returns what its keeper needs. */
  describeCommand(id: string, command: ProcessCommand): ProcessLaunch {
    const { shell, openFiles, starterEnvironment } = this.#host
    const { user, identity, environment, memMb } = command
    const { homes, cgroups } = this.#open()
    const sandbox = join(homes, id)
    mkdirSync(sandbox, { mode: 0o700 })
    if (identity !== null) chownSync(sandbox, identity.uid, identity.gid)
    const weight = command.hasLowPriority ? LOW_WEIGHT : 1
    const shares = cgroups?.services?.provide({ name: `task-${id}`, user, identity, weight }) ?? []
    // Bash would run the file in BASH_ENV before the limits are in place.
    const { BASH_ENV: _, ...own } = environment
    const directory = command.directory ?? sandbox
    const variables = { ...starterEnvironment, HOME: sandbox, ...own, WAITER_SANDBOX: sandbox }
    const shown = new DotlessFolder(this.#dataDir, this.#host.log).showVariables(variables, directory)
    const cgroup = cgroups?.create(id, memMb, identity, shares[0]).path ?? null
    return { ...command, shell, openFiles, directory, environment: { ...variables, ...shown }, sandbox, cgroup, shares }
  }

  async clear(id: string): Promise<void> {
    const { homes, cgroups } = this.#open()
    const sandbox = join(homes, id)
    const path = cgroups?.list().find(one => one.endsWith(`-${id}`))
    const tree = { pid: null, startTicks: null, sandbox, cgroup: path === undefined ? null : Cgroup.find(path) }
    await endTree({ ...tree, known: new Set() }, new Members(() => null), this.#host.log)
    cgroups?.services?.removeUnused(`task-${id}`)
    if (!this.#labeller?.hasLabel(sandbox)) removeTree(sandbox, this.#host.log)
  }

  #open(): { readonly homes: string; readonly cgroups: Cgroups | null } {
    if (this.#opened !== undefined) return this.#opened
    makePassable(join(this.#dataDir, 'task-homes'))
    const homes = realpathSync(join(this.#dataDir, 'task-homes'))
    this.#opened = { homes, cgroups: openSharedCgroups(this.#host, homes, realpathSync(this.#dataDir)) }
    return this.#opened
  }
}
