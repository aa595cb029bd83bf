import { BoundedMap, type ServiceId } from '@waiter/base'
import type { Exchange } from '@waiter/proxy'
import type { Descriptor } from '@waiter/services'
import type { Slot } from '@waiter/slots'
import { fieldsOfLines } from '../async/ask-status.ts'
import { askBytes } from '../http/ask-page.ts'
import { isFromOwnHost } from '../http/page-calls.ts'
import { type BackendFields, WITHOUT_CLIENT } from '../request/backend-fields.ts'
import type { ServiceRuntime } from '../services/service-runtime.ts'
import type { ServiceTable } from '../services/service-table.ts'
import { SlotWaiter } from '../services/slot-waiter.ts'
import { ASSET_LIMITS, ENTRY_BYTES } from './asset-limits.ts'
import type { SizedCache } from './sized-cache.ts'

/** How long a search waits for the leader to say whether a service that this router does not follow is running. */
const FOLLOW_WAIT_MS = 250
/** The wait for a slot of a running service. No instance is added for it. */
const SLOT_WAIT_MS = 5_000
const REMEMBERED_MAX = 10_000
/** Some servers answer every path with a page or a text. Others know no type for fonts and WebAssembly. */
const ASSET_TYPE = /script|css|wasm|font|octet-stream/i
const UNSTORED = /private|no-store/i

/** The services that run the code of one version. */
export interface OldCode {
  /** Its service from when it was the latest version. That is never started. */
  readonly ordinary: Descriptor
  /** Undefined for the latest version. */
  readonly pinned: Descriptor | undefined
}

export interface RunningAssetsOptions {
  readonly table: ServiceTable
  readonly backendFields: Pick<BackendFields, 'linesOf'>
  readonly contents: SizedCache<Uint8Array>
  readonly nowMs: () => number
}

/**
 * Asks the code of earlier versions for assets. The code gets the host and the path, and nothing about the caller's
 * session. A version that has been started in vain too often is asked only while it runs anyway, which does not keep it running.
 */
export class RunningAssets {
  readonly #options: RunningAssetsOptions
  /** The starts that have found no asset, by service and kind of caller. */
  readonly #vainWakes = new BoundedMap<string, number>(REMEMBERED_MAX)
  readonly #waking = new Set<ServiceId>()
  /** The assets that a version has denied having. */
  readonly #absent = new BoundedMap<string, true>(REMEMBERED_MAX)
  readonly #asking = new Map<string, Promise<Uint8Array | undefined>>()

  constructor(options: RunningAssetsOptions) {
    this.#options = options
  }

  async find(all: readonly OldCode[], exchange: Exchange, untilMs: number): Promise<Uint8Array | undefined> {
    const keyOf = ({ ordinary }: OldCode): string => `${ordinary.serviceId} ${exchange.head.host} ${exchange.head.path}`
    const kept = all.map(code => this.#options.contents.get(keyOf(code))).find(Boolean)
    if (kept !== undefined) return kept
    const open = all.filter(code => !this.#absent.has(keyOf(code)))
    const running = await Promise.all(open.map(code => this.#findRunning(code)))
    for (const [index, descriptor] of running.entries()) {
      const found = descriptor && (await this.#ask(descriptor, exchange, keyOf(open[index]!), undefined))
      if (found !== undefined) return found
    }
    const charged: string[] = []
    for (const [index, code] of open.entries()) {
      if (running[index] !== undefined || code.pinned === undefined || this.#options.nowMs() >= untilMs) continue
      const found = await this.#wake(code.pinned, exchange, keyOf(code), { untilMs, charged })
      if (found === undefined) continue
      for (const account of charged) this.#vainWakes.set(account, (this.#vainWakes.get(account) ?? 1) - 1)
      return found
    }
    return undefined
  }

  async #findRunning({ ordinary, pinned }: OldCode): Promise<Descriptor | undefined> {
    const { table } = this.#options
    const services = pinned === undefined ? [ordinary] : [pinned, ordinary]
    const find = (): Descriptor | undefined => services.find(({ serviceId }) => table.get(serviceId)?.isAwake)
    const asked = find() === undefined ? services.filter(({ serviceId }) => table.follow(serviceId)) : []
    if (asked.length > 0) await table.until(() => find() !== undefined, FOLLOW_WAIT_MS)
    return find()
  }

  /** Requests that arrive during a start share it. Only the first one is charged for it. */
  async #wake(pinned: Descriptor, exchange: Exchange, key: string, search: { untilMs: number; charged: string[] }) {
    const { serviceId } = pinned
    if (this.#options.table.get(serviceId)?.isAwake) return await this.#ask(pinned, exchange, key, undefined)
    if (this.#waking.has(serviceId)) return await this.#ask(pinned, exchange, key, search.untilMs)
    // A scanner must not use up the starts that open pages need.
    const isFromPage = isFromOwnHost(exchange.head)
    const account = `${serviceId} ${isFromPage}`
    const spent = this.#vainWakes.get(account) ?? 0
    if (spent >= (isFromPage ? ASSET_LIMITS.pageWakesMax : ASSET_LIMITS.otherWakesMax)) return undefined
    this.#vainWakes.setNewest(account, spent + 1)
    search.charged.push(account)
    this.#waking.add(serviceId)
    return await this.#ask(pinned, exchange, key, search.untilMs).finally(() => this.#waking.delete(serviceId))
  }

  /** @param startsUntilMs undefined if the service runs, and the leader must not learn of the request */
  #ask(descriptor: Descriptor, exchange: Exchange, key: string, startsUntilMs: number | undefined) {
    const ask = () => this.#askInTurn(descriptor, exchange, key, startsUntilMs).finally(() => this.#asking.delete(key))
    return this.#asking.getOrInsertComputed(key, ask)
  }

  async #askInTurn(descriptor: Descriptor, exchange: Exchange, key: string, startsUntilMs: number | undefined) {
    const { table, nowMs } = this.#options
    const runtime = table.open(descriptor.definition)
    if (runtime.suspension !== undefined) return undefined
    const waiter = new SlotWaiter()
    const unreported = startsUntilMs === undefined ? runtime.openUnreported().createLoad(() => undefined) : undefined
    if (unreported !== undefined) unreported.request = waiter
    const load = unreported ?? runtime
    load.accept(nowMs())
    try {
      waiter.join(runtime, startsUntilMs ?? nowMs() + SLOT_WAIT_MS)
      if (unreported === undefined && waiter.isWaiting) table.need(runtime, descriptor.reference)
      const outcome = await waiter.outcome
      return 'slot' in outcome ? await this.#fetch(outcome.slot, runtime, descriptor, exchange, key) : undefined
    } finally {
      load.finish()
    }
  }

  async #fetch(slot: Slot, runtime: ServiceRuntime, descriptor: Descriptor, exchange: Exchange, key: string) {
    const { backendFields, contents } = this.#options
    const authorization = WITHOUT_CLIENT[descriptor.authorizationMode]
    const lines = backendFields.linesOf({ exchange, runtime, identity: undefined, authorization })
    const { authority, path } = exchange.head
    const place = { proto: runtime.backendProto, host: slot.host, port: slot.port, authority, path }
    const headers = { ...fieldsOfLines(lines), accept: '*/*', 'accept-encoding': 'identity' }
    const asked = { ...place, headers, timeoutMs: ASSET_LIMITS.searchMsMax }
    const answer = await askBytes(asked, ASSET_LIMITS.fileBytesMax + 1).catch(() => undefined)
    runtime.release(slot, answer === undefined ? 'generic-error' : 'success')
    if (answer === undefined || answer.status >= 500 || answer.status === 429) return undefined
    const { 'content-type': type = '', 'cache-control': rule = '', 'content-encoding': encoding } = answer.headers
    const isAsset = answer.status === 200 && ASSET_TYPE.test(type) && (encoding ?? 'identity') === 'identity'
    if (!isAsset || answer.bytes.length > ASSET_LIMITS.fileBytesMax) {
      this.#absent.set(key, true)
      return undefined
    }
    // The rest of the page's files may follow.
    runtime.touch()
    const content = new Uint8Array(answer.bytes)
    if (!UNSTORED.test(rule)) contents.set(key, content, content.length + key.length + ENTRY_BYTES)
    return content
  }
}
