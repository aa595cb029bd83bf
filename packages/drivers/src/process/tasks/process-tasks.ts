import { chownSync, mkdirSync, realpathSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { TerminalSize } from '@waiter/services'
import type { UserIdentity } from '../accounts.ts'
import { Cgroup } from '../cgroup.ts'
import { type Cgroups, openCgroups } from '../cgroups.ts'
import { endTree, removeTree } from '../clean-up.ts'
import { Members } from '../members.ts'
import type { ReleaseHost } from '../releases/release-host.ts'
import { makePassable } from '../state-files.ts'
import type { TaskDriver, TaskStart } from './task-driver.ts'

/** A keeper starts a task's process with these settings. */
export interface ProcessLaunch {
  readonly shell: string
  readonly openFiles: number | null
  readonly command: string
  readonly directory: string
  readonly environment: Readonly<Record<string, string>>
  /** The task's HOME, which is removed at its end. */
  readonly sandbox: string
  readonly identity: UserIdentity | null
  readonly cgroup: string | null
  readonly memMb: number
  readonly hasInput: boolean
  readonly terminal: TerminalSize | undefined
}

type ProcessTaskHost = Pick<ReleaseHost, 'shell' | 'openFiles' | 'starterEnvironment' | 'cgroupPlace' | 'log'>

/** Runs tasks as processes of this machine. */
export class ProcessTasks implements TaskDriver {
  readonly program: string = fileURLToPath(new URL('process-task-main.ts', import.meta.url))
  readonly #host: ProcessTaskHost
  readonly #dataDir: string
  #opened: { readonly homes: string; readonly cgroups: Cgroups | null } | undefined

  /** @param dataDir the directory of the host's scheduler */
  constructor(host: ProcessTaskHost, dataDir: string) {
    this.#host = host
    this.#dataDir = dataDir
  }

  async describe({ id, order, identity, environment, additions }: TaskStart): Promise<ProcessLaunch> {
    const { shell, openFiles, starterEnvironment } = this.#host
    const { homes, cgroups } = this.#open()
    const sandbox = join(homes, id)
    mkdirSync(sandbox, { mode: 0o700 })
    if (identity !== null) chownSync(sandbox, identity.uid, identity.gid)
    const memMb = order.definition.effective.mem
    // Bash would run the file in BASH_ENV before the limits are in place.
    const { BASH_ENV: _, ...own } = environment
    return {
      shell,
      openFiles,
      command: order.command,
      directory: additions.workingDirectory ?? sandbox,
      environment: { ...starterEnvironment, HOST: '127.0.0.1', HOME: sandbox, ...own, WAITER_SANDBOX: sandbox },
      sandbox,
      identity,
      cgroup: cgroups?.create(id, memMb, identity).path ?? null,
      memMb,
      hasInput: order.client !== undefined,
      terminal: order.client?.terminal,
    }
  }

  async clear(id: string): Promise<void> {
    const { homes, cgroups } = this.#open()
    const sandbox = join(homes, id)
    const path = cgroups?.list().find(one => one.endsWith(`-${id}`))
    const tree = { pid: null, startTicks: null, sandbox, cgroup: path === undefined ? null : Cgroup.find(path) }
    await endTree({ ...tree, known: new Set() }, new Members(() => null), this.#host.log)
    removeTree(sandbox, this.#host.log)
  }

  #open(): { readonly homes: string; readonly cgroups: Cgroups | null } {
    if (this.#opened !== undefined) return this.#opened
    makePassable(join(this.#dataDir, 'task-homes'))
    const homes = realpathSync(join(this.#dataDir, 'task-homes'))
    this.#opened = { homes, cgroups: openCgroups(this.#host.cgroupPlace, homes, this.#host.log) }
    return this.#opened
  }
}
