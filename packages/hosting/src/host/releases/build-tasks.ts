import { randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { StringDecoder } from 'node:string_decoder'
import { isTaskOver, TASK_WAIT_MS_MAX } from '@waiter/applications'
import { findBarrier } from '@waiter/drivers/process-parts'
import {
  BUILD_OUTPUT_BYTES_MAX,
  buildInterrupted,
  composeBuildCommand,
  describeBuildEnd,
  describeFlood,
  listBuildVariables,
  openBuildSecrets,
} from '@waiter/drivers/tasks'
import type { BuildOrder, TaskState } from '@waiter/services'
import { type ProcessCommand, ProcessTasks } from '../tasks/process-tasks.ts'
import { TaskKeepers } from '../tasks/task-keepers.ts'
import type { HeldDirectory } from './release-directories.ts'
import { offerDebianModules, offerNode } from './release-environment.ts'
import type { ReleaseHost } from './release-host.ts'

/** Builds overload their hosts, and nobody else can ask again, so a slow keeper gets much time. */
const KEEPER_PATIENCE_MS = 60_000

export interface BuildCommand {
  readonly order: BuildOrder
  readonly held: HeldDirectory
  /** The HOME with the build's cache. Without it, the command gets an empty one. */
  readonly home: string | undefined
  readonly signal: AbortSignal
  /** Gets all output, in order and without gaps. The secrets are masked. */
  onOutput(text: string): void
}

/** Runs the commands of builds as tasks of this host. Each ends with this process, because only this one packs its result. */
export class BuildTasks {
  readonly #host: ReleaseHost
  readonly #processes: ProcessTasks
  readonly #keepers: TaskKeepers

  /** @param dataDir the directory of the host's scheduler */
  constructor(host: ReleaseHost, dataDir: string) {
    this.#host = host
    this.#processes = new ProcessTasks(host, dataDir)
    this.#keepers = new TaskKeepers(
      { host, dataDir, processes: this.#processes, containers: undefined },
      KEEPER_PATIENCE_MS,
    )
  }

  /**
   * Runs a build's command to its end. None of its processes is left then, and no record of its task.
   *
   * @throws WaiterError WTR_BUILD_FAILED, WTR_BUILD_INTERRUPTED, or the reason of the signal
   */
  async run(build: BuildCommand): Promise<void> {
    const command = await describeCommand(this.#host, build)
    build.signal.throwIfAborted()
    const id = `build-${randomUUID()}`
    const release = new AbortController()
    const lifeline = AbortSignal.any([build.signal, release.signal])
    try {
      await this.#keepers.launch({
        id,
        driver: 'processes',
        owner: build.order.user,
        lifeline,
        timeMsMax: this.#host.buildMsMax,
        graceMs: 0,
        describe: async () => this.#processes.describeCommand(id, command),
      })
      const state = await this.#follow(id, build, () => release.abort(describeFlood()))
      this.#keepers.records.remove(id)
      lifeline.throwIfAborted()
      if (state.kind !== 'ended' || state.exitCode !== 0) throw describeFailure(this.#host, build, state)
    } catch (cause) {
      throw lifeline.aborted ? lifeline.reason : cause
    } finally {
      release.abort()
    }
  }

  /** Passes the output on, and returns the task's last state. */
  async #follow(id: string, { onOutput }: BuildCommand, onFlood: () => void): Promise<TaskState> {
    const decoder = new StringDecoder()
    for (let from = 0; ;) {
      const { state, output, next } = await this.#keepers.read(id, { from, waitMs: TASK_WAIT_MS_MAX })
      const text = output.map(({ base64 }) => decoder.write(Buffer.from(base64, 'base64'))).join('')
      if (next > BUILD_OUTPUT_BYTES_MAX) onFlood()
      else if (text !== '') onOutput(text)
      if (isTaskOver(state)) return state
      from = next
    }
  }
}

/** Says what a build's command gets. Its variables include only the secrets that the order names, and no password of Waiter. */
async function describeCommand(host: ReleaseHost, build: BuildCommand): Promise<ProcessCommand> {
  const { order, held, home, signal } = build
  const { identity } = held
  const secrets = openBuildSecrets(order, host.secretSealer)
  const own = { ...order.env, ...secrets }
  const path = own['PATH'] ?? host.starterEnvironment['PATH']
  return {
    command: composeBuildCommand(order),
    directory: host.directories.pathOf(held.name),
    ownsDirectory: true,
    user: order.user,
    identity,
    memMb: order.memMb,
    hasLowPriority: true,
    joinsOutputs: true,
    masked: Object.values(secrets),
    environment: {
      ...offerDebianModules(),
      ...host.readDownloadSettings(),
      ...(home !== undefined && { HOME: home, WAITER_BUILD_CACHE: join(home, '.cache') }),
      ...listBuildVariables(order, own),
      ...(await offerNode(host.directories, { identity, path, signal })),
    },
  }
}

function describeFailure(host: ReleaseHost, { order, held }: BuildCommand, state: TaskState): Error {
  if (state.kind !== 'ended') return buildInterrupted(`the host ${host.hostId} has lost its task`)
  const { cause, message } = state
  if (cause === 'stopped') return buildInterrupted(`the host ${host.hostId} is stopping`)
  if (cause === 'not-started') return new Error(message.replace(/\.$/, ''))
  const barrier = held.identity === null ? null : findBarrier(host.directories.root)
  return describeBuildEnd(state, {
    buildMsMax: host.buildMsMax,
    memMb: order.memMb,
    programs: `on the PATH of the host ${host.hostId}`,
    advice:
      barrier === null ? undefined : `Its user may be unable to enter ${barrier}: run chmod o+x on that directory.`,
  })
}
