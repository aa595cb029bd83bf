import type { Clocks, InstanceId, Millis } from '@waiter/base'
import { explainStart } from '@waiter/scaling'
import type { InstanceRecord } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import type { EventKind, ServiceHistory, StatusState } from '@waiter/status'
import { ColdStarts } from './cold-starts.ts'
import { EventLog, type LoggedEvent } from './event-log.ts'
import { RefusalSupply } from './refusal-supply.ts'

/** Records the events of one service and their causes. It uses wall-clock times, because they are only displayed. */
export class ServiceJournal {
  readonly coldStarts: ColdStarts = new ColdStarts()
  /** A counter that increases with each event and each state change. */
  revision = 0
  /**
   * A counter that increases whenever the leader gets a load report or re-evaluates the service, because either may
   * change the statistics and reasons that are displayed.
   */
  updates = 0
  /** The reason for the most recent scale-up. */
  orderCause = 'The cause is unknown: the leader has changed since.'
  /** False if the service was already running before this leader took over. */
  isComplete = false
  /** Set once a request has ended in the queue. The cause may have passed when a user looks. */
  refusals: RefusalSupply | undefined
  readonly #log = new EventLog()
  #state: StatusState | undefined
  #sinceMs: Millis | null = null
  /** The first failure since an instance last became healthy. */
  #firstFailureMs: Millis | undefined
  #lastHealthyMs: Millis = 0
  #unreplaced = 0

  /** When the present state began. */
  get sinceMs(): Millis | null {
    return this.#sinceMs
  }

  /** Records that this leader is starting the service. */
  begin(cause: string, clocks: Clocks): void {
    this.isComplete = true
    this.orderCause = 'The service needs its first instances.'
    this.note('service-started', cause, clocks)
  }

  note(kind: EventKind, cause: string, clocks: Clocks, instanceId: InstanceId | null = null): void {
    this.#add({ atMs: clocks.wallMs(), kind, instanceId, cause, gain: 0 })
  }

  noteRefusals(...refusals: Parameters<RefusalSupply['note']>): void {
    this.refusals ??= new RefusalSupply()
    this.refusals.note(...refusals)
  }

  noteState(state: StatusState, clocks: Clocks): void {
    this.updates += 1
    if (state === this.#state) return
    const isInherited = this.#state === undefined && !this.isComplete
    const sinceMs = isInherited ? null : clocks.wallMs()
    this.#sinceMs = state === 'failing' ? (this.#firstFailureMs ?? sinceMs) : sinceMs
    if (state === 'idle') this.#unreplaced = 0
    this.#state = state
    this.revision += 1
  }

  /**
   * Handles an instance's latest record. The first record seen may already say that the instance started, became
   * healthy and ended, so one call can log several events.
   */
  observe(record: InstanceRecord, before: InstanceRecord | undefined, definition: ServiceDefinition): void {
    const { instanceId, state, startedAtMs, healthyAtMs, endedAtMs } = record
    if (before === undefined ? this.#isListedAgain(record) : before.endedAtMs !== null) return
    const add = (atMs: Millis, kind: EventKind, cause: string, gain: number): void =>
      this.#add({ atMs, kind, instanceId, cause, gain })
    if (before === undefined) add(startedAtMs, 'instance-started', this.#takeStartCause(), 0)
    const hasComeUp = healthyAtMs !== null && (before?.healthyAtMs ?? null) === null
    if (hasComeUp) add(healthyAtMs, 'instance-healthy', 'The first health check passed.', 1)
    if (endedAtMs === null) return
    const gain = hasComeUp || before?.state === 'healthy' ? -1 : 0
    add(endedAtMs, state === 'failed' ? 'instance-failed' : 'instance-stopped', describeEnd(record, definition), gain)
  }

  /**
   * Logs a change of an instance's health with the current time, because instance records do not say when an instance
   * became unhealthy or recovered.
   */
  observeNow(record: InstanceRecord, before: InstanceRecord | undefined, clocks: Clocks): void {
    const { instanceId, state } = record
    if (state === before?.state) return
    this.coldStarts.observe(record, clocks)
    if (state === 'failed') this.#unreplaced += 1
    const add = (kind: EventKind, cause: string, gain: number): void =>
      this.#add({ atMs: clocks.wallMs(), kind, instanceId, cause, gain })
    if (state === 'unhealthy' && before?.state === 'healthy') add('instance-unhealthy', 'Health checks fail.', -1)
    if (state === 'healthy' && before?.state === 'unhealthy') add('instance-healthy', 'Health checks pass again.', 1)
  }

  /** Returns the events in time order, each with the healthy count after it. @param instances the current instances */
  events(instances: Iterable<Pick<InstanceRecord, 'state'>>): ServiceHistory['events'] {
    const healthy = [...instances].filter(({ state }) => state === 'healthy').length
    const entries = this.#log.list()
    let count = entries.reduce((left, { gain }) => left - gain, healthy)
    return entries
      .sort((a, b) => a.atMs - b.atMs)
      .map(({ atMs, kind, instanceId, cause, gain }) => {
        count += gain
        return {
          atMs,
          kind,
          'instance-id': instanceId,
          cause,
          instances: kind === 'service-stopped' ? 0 : Math.max(0, count),
        }
      })
  }

  /** Detects an ended instance that is already logged. Schedulers may list it for longer than the leader keeps it. */
  #isListedAgain(record: InstanceRecord): boolean {
    return record.endedAtMs !== null && this.#log.mentions(record.instanceId)
  }

  #takeStartCause(): string {
    if (this.#unreplaced === 0 && this.#state !== 'failing') return this.orderCause
    this.#unreplaced = Math.max(0, this.#unreplaced - 1)
    return 'It replaces an instance that failed.'
  }

  #add(entry: LoggedEvent): void {
    const { kind, atMs } = entry
    this.revision += 1
    this.#log.add(entry)
    // Compare timestamps, because the scheduler lists instances in any order.
    if (kind === 'instance-failed' && atMs >= this.#lastHealthyMs)
      this.#firstFailureMs = Math.min(this.#firstFailureMs ?? atMs, atMs)
    if (kind !== 'instance-healthy') return
    this.#lastHealthyMs = Math.max(this.#lastHealthyMs, atMs)
    if (atMs >= (this.#firstFailureMs ?? 0)) this.#firstFailureMs = undefined
  }
}

function describeEnd(record: InstanceRecord, definition: ServiceDefinition): string {
  const isFailedStart = record.state === 'failed' && record.healthyAtMs === null
  const explained = isFailedStart ? explainStart(record, definition)?.text : undefined
  return explained ?? asSentence(record.message ?? 'The platform gave no reason')
}

export function asSentence(text: string): string {
  const initial = text.charAt(0).toUpperCase()
  return (text.startsWith(initial) ? text : initial + text.slice(1)) + (text.endsWith('.') ? '' : '.')
}
