import { setMaxListeners } from 'node:events'
import type { IncomingMessage } from 'node:http'
import type { CancelTimer, Clock } from '@waiter/base'
import { describeAnswer, type HttpClient, readAnswer } from './http-client.ts'
import type { Call, MesosEvent } from './messages.ts'
import { readRecords } from './record-io.ts'

/** The limit on redirects to follow, because masters can redirect to each other in a loop during an election. */
const REDIRECTS_MAX = 3
const DEFAULT_HEARTBEAT_SECS = 15
/** The connection is considered half-open after this many missed heartbeats. */
const MISSED_HEARTBEATS_MAX = 3
const PENDING_CALLS_MAX = 50_000

/**
 * One subscription to the leading master: its events, and the calls that carry its stream id.
 *
 * A failed call may have taken effect, so it is never retried and ends the subscription instead. On the next
 * subscription, the master invalidates all offers and rejects calls that are still in flight, and Waiter reconciles its
 * tasks.
 */
export class Subscription {
  /** Aborts when the subscription ends. */
  readonly signal: AbortSignal
  /** Known after the SUBSCRIBED event. */
  frameworkId = ''
  readonly #end = new AbortController()
  readonly #http: HttpClient
  readonly #clock: Clock
  #url: URL
  #streamId = ''
  #heartbeatSecs = DEFAULT_HEARTBEAT_SECS
  #cancelSilenceTimer: CancelTimer | undefined
  #pendingCalls = 0

  constructor(master: string, { http, clock, signal }: { http: HttpClient; clock: Clock; signal: AbortSignal }) {
    this.#url = new URL('api/v1/scheduler', master.endsWith('/') ? master : `${master}/`)
    this.#http = http
    this.#clock = clock
    this.signal = AbortSignal.any([signal, this.#end.signal])
    setMaxListeners(0, this.signal)
  }

  get master(): string {
    return this.#url.origin
  }

  /** Subscribes and yields the events. The generator ends only by throwing an error that gives the reason. */
  async *events(subscribeCall: object): AsyncGenerator<MesosEvent, never> {
    try {
      const response = await this.#connect(subscribeCall)
      this.#expectHeartbeat()
      for await (const record of readRecords(response)) {
        this.signal.throwIfAborted()
        const event = JSON.parse(record) as MesosEvent
        if (event.type === 'ERROR') throw new Error(event.error.message)
        if (event.type === 'SUBSCRIBED') {
          this.frameworkId = event.subscribed.framework_id.value
          this.#heartbeatSecs = event.subscribed.heartbeat_interval_seconds ?? DEFAULT_HEARTBEAT_SECS
        }
        this.#expectHeartbeat()
        yield event
      }
      throw new Error('the master ended the subscription')
    } catch (error) {
      throw this.signal.aborted ? this.signal.reason : error
    } finally {
      this.#cancelSilenceTimer?.()
      this.#end.abort()
    }
  }

  /** Never rejects. The master only confirms that it has received the call; any result comes as an event. */
  async send(call: Call): Promise<void> {
    this.#pendingCalls += 1
    try {
      if (this.#pendingCalls > PENDING_CALLS_MAX) throw new Error(`${PENDING_CALLS_MAX} calls are waiting`)
      const body = { framework_id: { value: this.frameworkId }, ...call }
      const headers = { 'mesos-stream-id': this.#streamId }
      const answer = await this.#http.post(this.#url, body, { headers, signal: this.signal })
      if (answer.status !== 202) throw new Error(describeAnswer(answer))
    } catch (cause) {
      this.fail(new Error(`${call.type} failed: ${(cause as Error).message}`))
    } finally {
      this.#pendingCalls -= 1
    }
  }

  fail(reason: unknown): void {
    this.#end.abort(reason)
  }

  async #connect(subscribeCall: object): Promise<IncomingMessage> {
    for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
      const response = await this.#http.open(this.#url, subscribeCall, { signal: this.signal })
      const { location, 'mesos-stream-id': streamId } = response.headers
      if (response.statusCode === 200) {
        if (typeof streamId !== 'string') throw new Error('the answer has no Mesos-Stream-Id; is this a Mesos master?')
        this.#streamId = streamId
        return response
      }
      const answer = await readAnswer(response)
      if (answer.status !== 307 || location === undefined) throw new Error(describeAnswer(answer))
      // The master's redirect has no scheme. Reject a change of scheme, so that the secret is never sent without TLS.
      const leader = new URL(location, this.#url)
      if (leader.protocol !== this.#url.protocol) throw new Error(`it redirects to another scheme: ${leader.origin}`)
      this.#url = leader
    }
    throw new Error('the masters redirect to each other')
  }

  #expectHeartbeat(): void {
    const secs = MISSED_HEARTBEATS_MAX * this.#heartbeatSecs
    this.#cancelSilenceTimer?.()
    this.#cancelSilenceTimer = this.#clock.schedule(secs * 1000, () =>
      this.fail(new Error(`no heartbeat for ${secs} s`)),
    )
  }
}
