import { changeStepRun, findUnfinishedRun, RELEASE_LINE_MARK, releaseStepOf } from '@waiter/applications'
import { type BackoffLimits, type Millis, md5, WaiterError, type WorkQueue } from '@waiter/base'
import {
  pinnedVersionOf,
  RELEASE_STEP_SECS_MAX,
  type ServiceDefinition,
  type StepRun,
  type TaskRef,
  type TaskRequest,
} from '@waiter/services'
import type { LeaderState } from '../state/leader-state.ts'
import { followRun } from './follow-run.ts'
import type { StepStore } from './step-store.ts'

const RUNS_AT_ONCE = 256
const RETRY: BackoffLimits = { firstMs: 250, maxMs: 2_000 }
/** A host is often silent for a moment after an election, so a run counts as unreachable only after this time. */
const SILENT_MS = 10_000

export interface StepRunsOptions {
  readonly store: StepStore
  /** Returns the service that should get the requests of a token. */
  findServing(token: string): ServiceDefinition | undefined
  /** Starts a task within its user's quota. @returns why it must wait */
  startTask(request: TaskRequest, run: StepRun): Promise<string | undefined>
  onEnd(token: string, run: StepRun): void
}

/** Follows the stored runs of release steps to their end. It needs only the records, so any leader can go on. */
export class StepRuns {
  readonly #state: LeaderState
  readonly #options: StepRunsOptions
  readonly #queue: WorkQueue
  /** Since when the host of each token's run has not answered. */
  readonly #silentSinceMs = new Map<string, Millis>()
  #named = 0

  constructor(state: LeaderState, options: StepRunsOptions) {
    this.#state = state
    this.#options = options
    const onError = (err: unknown, token: string): void => {
      if (!(err instanceof WaiterError)) state.log.error({ err, token }, 'cannot follow a release step; retrying')
    }
    const work = (token: string) => this.#follow(token)
    this.#queue = state.openQueue({ work, atOnce: RUNS_AT_ONCE, retry: { ...RETRY, onError } })
  }

  /** Call it when a token's record has changed. */
  mark(token: string): void {
    this.#queue.mark(token)
  }

  /** Names a new task. The time keeps the id unique even in a cluster whose terms have begun anew. */
  readonly nameTask = (place: string): TaskRef => {
    const { clock, fence } = this.#state
    this.#named += 1
    return { id: `step-${md5(`${fence.term} ${this.#named} ${clock.wallMs()}`)}`, place }
  }

  async #follow(token: string): Promise<Millis | undefined> {
    const { store, onEnd } = this.#options
    const run = findUnfinishedRun(store.find(token))
    if (run === undefined) {
      this.#silentSinceMs.delete(token)
      return undefined
    }
    const changes = { reason: undefined, ...(await this.#ask(token, run)) }
    if (changes.state === run.state && changes.reason === run.reason && changes.task === undefined) return RETRY.firstMs
    await store.update(token, record => changeStepRun(record, run.task.id, changes))
    if (changes.state !== 'running' && changes.state !== 'unreachable') onEnd(token, { ...run, ...changes })
    return 0
  }

  async #ask(token: string, run: StepRun): Promise<Partial<StepRun>> {
    const { scheduler, clock } = this.#state
    const { tasks } = scheduler
    if (tasks === undefined) return { state: 'unknown', reason: 'Its platform is not configured any more.' }
    const findWanted = (): ServiceDefinition | undefined => {
      const serving = this.#options.findServing(token)
      if (serving?.id === run.serviceId) return serving
      const trial = this.#state.services.get(run.serviceId)
      const isWanted = trial !== undefined && trial.deletion === undefined && pinnedVersionOf(trial.definition.core)
      return isWanted ? trial.definition : undefined
    }
    const start = (definition: ServiceDefinition): Promise<string | undefined> => {
      const step = releaseStepOf(definition.core)!
      const command = run.isRepeated && step.isOnEachHost ? `rm -f ${RELEASE_LINE_MARK}; ${step.command}` : step.command
      const order = { definition, command, timeMsMax: RELEASE_STEP_SECS_MAX * 1_000 }
      // An exclusive run needs no lock of its own: its record keeps all instances from starting.
      return this.#options.startTask({ task: run.task, order, token, isExclusive: false }, run)
    }
    try {
      const changes = await followRun({
        run,
        tasks,
        wallMs: clock.wallMs(),
        findWanted,
        start,
        nameTask: this.nameTask,
      })
      this.#silentSinceMs.delete(token)
      return changes
    } catch (error) {
      const sinceMs = this.#silentSinceMs.getOrInsertComputed(token, () => clock.nowMs())
      if (run.state === 'unreachable' || clock.nowMs() < sinceMs + SILENT_MS) throw error
      return { state: 'unreachable' }
    }
  }
}
