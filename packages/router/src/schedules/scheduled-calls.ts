import { setTimeout as pause } from 'node:timers/promises'
import { type Logger, OwnerShares, updateRecord } from '@waiter/base'
import type { RequestHead } from '@waiter/proxy'
import {
  type CallEntry,
  type CallOrder,
  type CallRecord,
  keyOfEntry,
  mergeDefaults,
  type ScheduleRecord,
  type ServicesConfig,
  STORE_PREFIXES,
  type TokenRecord,
  timeoutMsOf,
} from '@waiter/services'
import type { KeyValueStore } from '@waiter/store'
import { fieldsOfLines } from '../async/ask-status.ts'
import { nextRequestId } from '../client/request-context.ts'
import type { BackendFields } from '../request/backend-fields.ts'
import type { ServiceTable } from '../services/service-table.ts'
import type { TokenReplica } from '../tokens/token-replica.ts'
import type { DescriptorCache } from '../versions/descriptor-cache.ts'
import type { Resolution } from '../versions/resolution.ts'
import { type CallResult, failed, sendCall, TOKEN_CHANGED } from './send-call.ts'

/** Limits the calls that one router makes at a time, with a share for each owner. The leader offers further ones again later. */
export const RUNNING_CALLS_MAX = 1_000
/** After a call's timeout, the router has this long to store the result, which may need a new leader. */
const REPORT_MS = 30_000
const REPORT_RETRY_MS = 1_000
/** The calls of one token share a record, so their writes can conflict. */
const CONFLICTS_MAX = 20
/** A call that has reached no instance is tried this often. */
const ATTEMPTS_MAX = 3
const STOPPED: CallResult = { state: 'unknown', reason: 'The router stopped during the call.' }
/** A call names its token in a header, so it needs no host or path to find the service. */
const NO_HEAD = { authority: '', host: '', path: '/', query: null } as RequestHead

export interface ScheduledCallsOptions {
  readonly store: Pick<KeyValueStore, 'get' | 'compareAndSet'>
  readonly table: ServiceTable
  readonly tokens: Pick<TokenReplica, 'find'>
  readonly descriptors: Pick<DescriptorCache, 'select'>
  readonly backendFields: Pick<BackendFields, 'ownLinesOf'>
  readonly services: ServicesConfig
  readonly log: Logger
}

/**
 * Makes the scheduled calls that the leader orders. A call is sent only by the router that has changed its record from
 * `pending` to `running`, so the leader may repeat an order, and may change while the call runs.
 */
export class ScheduledCalls {
  readonly #options: ScheduledCallsOptions
  readonly #running = new Map<CallOrder, Promise<void>>()
  readonly #shares = new OwnerShares(RUNNING_CALLS_MAX)
  #isStopping = false

  constructor(options: ScheduledCallsOptions) {
    this.#options = options
  }

  /** Begins a call. Returns false if this router cannot, or if another one has. */
  async begin(order: CallOrder): Promise<boolean> {
    const entry = this.#findEntry(order)
    const owner = this.#options.tokens.find(order.token)?.record.owner ?? ''
    if (entry === undefined || this.#isStopping || !this.#shares.hasRoom(owner)) return false
    const deadline = Date.now() + timeoutMsOf(entry) + REPORT_MS
    let isClaimed = false
    this.#shares.take(owner)
    try {
      isClaimed = await this.#change(order, ['pending'], { due: order.due, state: 'running', deadline })
    } finally {
      if (!isClaimed) this.#shares.release(owner)
    }
    if (!isClaimed) return false
    const ended = this.#call(order, entry)
      .then(result => this.#report(order, result))
      .catch(error => this.#options.log.error({ err: error, token: order.token }, 'a scheduled call failed'))
      .finally(() => {
        this.#running.delete(order)
        this.#shares.release(owner)
      })
    this.#running.set(order, ended)
    return true
  }

  /** Gives the running calls time to end. The others are recorded as `unknown`, so that they block no later call. */
  async stop(graceMs: number): Promise<void> {
    this.#isStopping = true
    const within = (ms: number, work: Iterable<Promise<unknown>>) =>
      Promise.race([Promise.allSettled(work), pause(ms, undefined, { ref: false })])
    await within(graceMs, this.#running.values())
    const writes = [...this.#running.keys()].map(one => this.#change(one, ['running'], { due: one.due, ...STOPPED }))
    await within(REPORT_RETRY_MS, writes)
  }

  #findEntry({ token, key }: CallOrder): CallEntry | undefined {
    const record = this.#options.tokens.find(token)?.record
    if (record === undefined || record.deleted === true || record.maintenance !== undefined) return undefined
    return record.schedule?.find((entry): entry is CallEntry => 'call' in entry && keyOfEntry(entry) === key)
  }

  async #call(order: CallOrder, entry: CallEntry): Promise<CallResult> {
    const startedAtMs = performance.now()
    for (let count = 1; ; count++) {
      const { mayRepeat, ...result } = await this.#attempt(order, entry, startedAtMs + timeoutMsOf(entry))
      if (!mayRepeat || count === ATTEMPTS_MAX)
        return { ...result, 'took-ms': Math.round(performance.now() - startedAtMs) }
    }
  }

  async #attempt(order: CallOrder, entry: CallEntry, deadlineMs: number): ReturnType<typeof sendCall> {
    const { table, backendFields } = this.#options
    const isWanted = (): boolean => this.#findEntry(order) !== undefined
    if (!isWanted()) return failed(TOKEN_CHANGED)
    const resolution = this.#resolve(order.token)
    if (!resolution.ok) return failed(resolution.error.message)
    const descriptor = resolution.value
    const runtime = table.open(descriptor.definition)
    if (runtime.suspension !== undefined) return failed('The service is suspended.')
    const headers = {
      ...fieldsOfLines(backendFields.ownLinesOf(runtime, descriptor)),
      'user-agent': 'waiter-schedule',
      'x-cid': nextRequestId(),
      // Routers drop every `x-waiter-*` header of a client, so only a scheduled call has this one.
      'x-waiter-schedule': new Date(order.due).toISOString(),
    }
    const isReplaced = (): boolean => {
      const latest = this.#resolve(order.token)
      return !latest.ok || latest.value.serviceId !== runtime.id
    }
    return await sendCall(table, { entry, descriptor, runtime, headers, deadlineMs, isWanted, isReplaced })
  }

  #resolve(token: string): Resolution {
    const { tokens, descriptors, services } = this.#options
    const record = tokens.find(token)?.record
    const selection = descriptors.select(NO_HEAD, new Map([['token', token]]))
    return selection.resolveFor({ principal: record && permittedUserOf(record, services) })
  }

  async #report(order: CallOrder, result: CallResult): Promise<void> {
    const { log } = this.#options
    const { token, key: entry, due } = order
    log.info({ token, entry, due: new Date(due).toISOString(), ...result }, 'a scheduled call has ended')
    for (let leftMs = REPORT_MS; ; leftMs -= REPORT_RETRY_MS) {
      try {
        await this.#change(order, ['running', 'unknown'], { due, ...result })
        return
      } catch (error) {
        if (leftMs <= 0 || this.#isStopping) throw error
        await pause(REPORT_RETRY_MS, undefined, { ref: false })
      }
    }
  }

  /** Replaces the record of a call. Returns false if the call is no longer stored in one of the given states. */
  async #change({ token, key, due }: CallOrder, from: readonly CallRecord['state'][], last: CallRecord) {
    const { store } = this.#options
    let isExpected = false
    await updateRecord({
      store,
      key: STORE_PREFIXES.schedules + token,
      update: stored => {
        const record = JSON.parse(stored ?? '{}') as ScheduleRecord
        const before = record[key]?.last
        isExpected = before?.due === due && from.includes(before.state)
        return isExpected ? JSON.stringify({ ...record, [key]: { ...record[key], last } }) : stored
      },
      attemptsMax: CONFLICTS_MAX,
      busy: () => new Error('the record of the schedule keeps changing'),
    })
    return isExpected
  }
}

/** Returns a user whose requests the token admits, to choose the version that such a request would get. */
function permittedUserOf(record: TokenRecord, config: ServicesConfig): string | undefined {
  const { 'run-as-user': runAsUser = '*' } = record
  if (runAsUser === '*') return config.oneUser
  const { 'permitted-user': permitted = '*' } = mergeDefaults(record, config)
  return permitted === '*' ? runAsUser : permitted
}
