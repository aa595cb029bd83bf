import { recoverStepRuns, releaseStepOf, retryStep, STEP_RUNS_MAX, type StepRecord } from '@waiter/applications'
import { type Logger, recordBusy, updateRecord } from '@waiter/base'
import type { ObjectTokens } from '@waiter/drivers/kubernetes'
import type { TaskRunner } from '@waiter/schedulers'
import { isStepOpen, STORE_PREFIXES, type StepRun } from '@waiter/services'
import type { TokenStanding } from '@waiter/status'
import type { KnownSteps } from '@waiter/status/objects'
import { type KeyValueStore, StoreMirror } from '@waiter/store/port'

const PREFIX = STORE_PREFIXES.releaseSteps
const CONFLICTS_MAX = 5
/** These pages hold more than the output that a task keeps. */
const PAGES_MAX = 8

type ObjectSteps = ObjectTokens['steps']

interface StoredObjectStepsOptions {
  readonly store: KeyValueStore
  readonly tasks: Pick<TaskRunner, 'read'> | undefined
  readonly onChange: (token: string) => void
  readonly log: Logger
}

/** The records of release steps, for the reconciler of objects. The leader runs the steps as for any other token. */
export class StoredObjectSteps implements ObjectSteps {
  readonly mirror: StoreMirror<StepRecord>
  readonly #options: StoredObjectStepsOptions

  constructor(options: StoredObjectStepsOptions) {
    const { store, onChange, log } = options
    this.#options = options
    this.mirror = new StoreMirror({ store, prefix: PREFIX, parse, onChange, log })
  }

  find({ token, record }: TokenStanding): KnownSteps {
    return { key: releaseStepOf(record)?.key, runs: this.mirror.find(token)?.runs ?? [] }
  }

  isLost(token: string, run: StepRun): boolean {
    const record = this.mirror.find(token)
    const isIn = (one: StepRecord | undefined): boolean =>
      one?.runs.some(({ task, state }) => task.id === run.task.id && state === run.state) === true
    return !isIn(record) && isIn(recoverStepRuns(record, [run]))
  }

  async recover(token: string, listed: readonly StepRun[]): Promise<void> {
    const known = new Set(this.mirror.find(token)?.runs.map(({ task }) => task.id))
    const lost = listed.slice(0, STEP_RUNS_MAX).filter(run => !known.has(run.task.id) || this.isLost(token, run))
    if (lost.length === 0) return
    const runs = await Promise.all(lost.map(run => this.#refresh(run)))
    await this.#update(token, record => recoverStepRuns(record, runs))
  }

  /** Lets a step run again, unless another run has replaced this one. */
  dismiss(token: string, { key, task }: StepRun): Promise<void> {
    return this.#update(token, record =>
      record?.runs.some(run => run.task.id === task.id) ? retryStep(record, key, false, true) : undefined,
    )
  }

  async readOutput({ task }: StepRun): Promise<Buffer> {
    const chunks: Buffer[] = []
    for (let [page, from] = [0, 0]; page < PAGES_MAX; page++) {
      const report = await this.#options.tasks?.read(task, { from, waitMs: 0 })
      for (const { base64 } of report?.output ?? []) chunks.push(Buffer.from(base64, 'base64'))
      if (report?.state.kind !== 'running') break
      from = report.next
    }
    return Buffer.concat(chunks)
  }

  /** Asks what became of an unfinished run. The leader would start an unknown task, and so repeat the command. */
  async #refresh(run: StepRun): Promise<StepRun> {
    if (!isStepOpen(run)) return run
    const report = await this.#options.tasks?.read(run.task, { from: Number.MAX_SAFE_INTEGER, waitMs: 0 })
    const state = report?.state ?? { kind: 'unknown' }
    if (state.kind === 'unknown') return { ...run, state: 'unknown', reason: 'Waiter lost its store during the step.' }
    if (state.kind !== 'ended') return run
    return state.exitCode === 0
      ? { ...run, state: 'succeeded', reason: undefined }
      : { ...run, state: 'failed', reason: state.message }
  }

  /** @param change returns undefined to leave the record as it is */
  async #update(token: string, change: (record: StepRecord | undefined) => StepRecord | undefined): Promise<void> {
    await updateRecord({
      store: this.#options.store,
      key: PREFIX + token,
      update: stored => {
        const changed = change(stored === undefined ? undefined : parse(stored))
        return changed === undefined ? stored : JSON.stringify(changed)
      },
      attemptsMax: CONFLICTS_MAX,
      busy: () => recordBusy('WTR_STORE_UNAVAILABLE', `The release steps of ${token} keep changing.`),
    })
  }
}

function parse(text: string): StepRecord {
  return JSON.parse(text) as StepRecord
}
