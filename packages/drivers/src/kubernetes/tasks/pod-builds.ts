import { hash } from 'node:crypto'
import { StringDecoder } from 'node:string_decoder'
import { isTaskOver } from '@waiter/applications'
import { type Clock, sleep, WaiterError } from '@waiter/base'
import { POD_ARCHITECTURE } from '@waiter/releases'
import type { FollowedBuild, PlatformBuilds } from '@waiter/schedulers'
import {
  type BuildResult,
  type PodBuildOrder,
  placeOnPlatform,
  type SecretSealer,
  type TaskReport,
  type TaskState,
} from '@waiter/services'
import {
  BUILD_OUTPUT_BYTES_MAX,
  buildFailed,
  buildInterrupted,
  describeBuildEnd,
  describeFlood,
} from '../../tasks/build-errors.ts'
import { composeBuildCommand, listBuildInputs, listBuildVariables, openBuildSecrets } from '../../tasks/build-inputs.ts'
import { OutputMask } from '../../tasks/output-mask.ts'
import { buildCopiesNode, chooseBuildImage } from '../spec/choose-image.ts'
import type { ReplicaSetSpecOptions } from '../spec/replica-set-spec.ts'
import { describeBuild } from './build-definition.ts'
import { wrapBuild } from './in-pod/command-shell.ts'
import type { PodTasks } from './pod-tasks.ts'
import { isUndelivered, type TaskFiles, type TaskFilesOptions } from './task-files.ts'

const READ_WAIT_MS = 2_000
const RESTART_MS = 1_000
/** How often a pod may be deleted before its command has begun. */
const STARTS_MAX = 3

export interface PodBuildsOptions {
  readonly platform: string
  readonly tasks: PodTasks
  readonly files: TaskFiles
  readonly archives: TaskFilesOptions['archives']
  readonly sealer: SecretSealer
  specOptions(): ReplicaSetSpecOptions
  readonly buildMsMax: number
  readonly clock: Clock
}

/** Runs builds as tasks. A task's id follows from the inputs, so after a change of leader the client joins the same pod. */
export class PodBuilds implements PlatformBuilds {
  readonly #options: PodBuildsOptions

  constructor(options: PodBuildsOptions) {
    this.#options = options
  }

  async run(order: PodBuildOrder, build: FollowedBuild): Promise<BuildResult> {
    const { tasks, files, archives, specOptions } = this.#options
    const { owner, source } = order
    const image = chooseBuildImage(order, specOptions())
    const selector = order.definition.effective['node-selector']
    const directoryName = hash('sha256', JSON.stringify(listBuildInputs(order, [POD_ARCHITECTURE, image, selector])))
    const earlier = await archives.findBuilt(directoryName, owner)
    if (earlier !== undefined) return { kind: 'built', release: earlier, cached: true }
    const id = `build-${hash('sha256', `${owner} ${directoryName}`).slice(0, 32)}`
    // The failure of a build that its client had left says nothing about this one.
    await tasks.forget(id, { keepsFiles: true })
    const state = await this.#runTask(id, order, image, build)
    try {
      if (state.kind !== 'ended' || state.cause === 'stopped') throw buildInterrupted('its pod has ended')
      if (state.cause === 'not-started') throw buildFailed(state.message.replace('The command', 'The build'))
      if (state.exitCode !== 0)
        throw describeBuildEnd(state, {
          ...this.#options,
          ...order,
          programs: `in the image ${image}. Name another one in image`,
        })
      const facts = { source, directoryName, architecture: POD_ARCHITECTURE, podImage: image }
      const kept = await files.take(id, owner, facts, false).catch(error => {
        // Unlike a command, a build can run again.
        if (!isUndelivered(error)) throw error
      })
      if (kept?.kind !== 'kept') throw buildInterrupted('its pod has delivered no files')
      return { kind: 'built', release: kept.release, cached: false }
    } finally {
      // After a change of leader this fails, and the next leader finds the task.
      await tasks.forget(id, { keepsFiles: false }).catch(() => undefined)
    }
  }

  /** Passes the output on, and returns the task's last state. A pod whose output nobody reads stops by itself. */
  async #runTask(id: string, order: PodBuildOrder, image: string, build: FollowedBuild): Promise<TaskState> {
    const { tasks, sealer, platform, buildMsMax, clock } = this.#options
    const { signal, progress } = build
    const task = { id, place: placeOnPlatform(platform) }
    const secrets = openBuildSecrets(order, sealer)
    const print = createPrinter(progress, Object.values(secrets))
    const taskOrder = {
      definition: describeBuild(order, image),
      command: wrapBuild(composeBuildCommand(order)),
      timeMsMax: buildMsMax,
      client: { user: order.owner },
    }
    const material = {
      options: {
        environmentFor: () => listBuildVariables(order),
        hasNoAccountToken: true,
        copiesNode: buildCopiesNode(order, this.#options.specOptions()),
      },
      secrets: order.secrets && secrets,
    }
    progress.start(task.place)
    for (let from = 0, starts = 0; ;) {
      const report = await tasks.read(task, { from, waitMs: READ_WAIT_MS, user: order.owner })
      const reason = report.next > BUILD_OUTPUT_BYTES_MAX ? describeFlood() : signal.reason
      if (reason instanceof WaiterError && !reason.retryable) await tasks.stop(task, 'the build was cancelled')
      if (reason !== undefined) throw reason
      print(report)
      if (isTaskOver(report.state)) return report.state
      from = report.next
      if (report.state.kind !== 'unknown') continue
      if (starts === STARTS_MAX) throw buildInterrupted('its pod was deleted')
      if (starts++ > 0) await sleep(clock, RESTART_MS, signal)
      await tasks.launch(id, taskOrder, true, async () => material)
    }
  }
}

/** Returns a function that prints a report's output without the secrets, and each new reason for which the pod waits. */
function createPrinter(progress: FollowedBuild['progress'], secrets: readonly string[]): (report: TaskReport) => void {
  const [mask, decoder] = [new OutputMask(secrets), new StringDecoder()]
  let said: string | undefined
  return ({ state, output }) => {
    if (state.kind === 'preparing' && state.why !== undefined && state.why !== said) {
      said = state.why
      progress.print(`Waiting. ${said}\n`)
    }
    const pieces = output.map(({ base64 }) => mask.write(Buffer.from(base64, 'base64')))
    const text = decoder.write(Buffer.concat(isTaskOver(state) ? [...pieces, mask.end()] : pieces))
    if (text !== '') progress.print(text)
  }
}
