import type { HeaderPair } from '@waiter/auth'
import type { BackendProtocol, ForwardTarget, HeaderGetter, Party } from '@waiter/proxy'
import { BorrowedSlot, type Slot } from '@waiter/slots'
import { debugHeadersOf } from '../client/request-context.ts'
import type { AddressedRequest } from '../versions/address-checks.ts'
import type { AddressedStream } from '../versions/addressed-streams.ts'
import { instanceHeaders, outcomeHeaders } from './backend-debug-headers.ts'
import { locationForClient } from './instance-location.ts'
import { LoggedRequest, SWITCHING_PROTOCOLS } from './logged-request.ts'
import { abandonedTimeoutMs, grpcTimeLeft, queueDeadlineMs, timeLeftLine } from './request-deadline.ts'
import type { ProxiedRequestParts } from './request-environment.ts'
import { listRoutingCookies } from './session-cookies.ts'
import { locationOnVersionHost, queryOnVersionHost, renameVersionHost } from './version-host.ts'

/** nginx keeps its idle connections to backends for the same time. */
const ANNOUNCED_IDLE_MS_MAX = 60_000

/**
 * The part of a `ProxiedRequest` that tells the engine where to send the request, with which headers and timeouts. The
 * request is its own `ForwardTarget`, refilled for each slot, which saves one allocation.
 */
export abstract class TargetedRequest extends LoggedRequest implements Omit<ForwardTarget, 'onOutcome'> {
  readonly protocol: BackendProtocol = this.parts.runtime.backendProto
  host = ''
  port = 0
  extraRequestHead = ''
  extraResponseHead = ''
  replacedLocation: string | undefined
  changedRequestField: ForwardTarget['changedRequestField']
  lateResponseHead: (() => string) | undefined
  isDeclined = false
  /** The debug headers about the last instance that the request was sent to. */
  #instanceHeaders: readonly HeaderPair[] | undefined
  /** Set if the request names a version, and its response has no announced end. */
  #addressed: AddressedStream | undefined

  /** Set if the request's host is the address of a version. */
  #atAddress: (AddressedRequest & { isRenamed: boolean }) | undefined

  /** The request may wait for a slot until this time. */
  protected get queuedUntilMs(): number {
    return queueDeadlineMs(this.parts.exchange.arrivedAtMs, this.parts.timeouts)
  }

  get party(): Party {
    return this.parts.runtime
  }

  get requestTarget(): string | undefined {
    return this.parts.requestTarget
  }

  get renamedHost(): ForwardTarget['renamedHost'] {
    return this.#atAddress?.isRenamed ? this.#atAddress.address : undefined
  }

  get hiddenCookies(): readonly string[] | undefined {
    return listRoutingCookies(this.parts.descriptor)
  }

  get requestId(): string {
    return this.parts.cid
  }

  get connectTimeoutMs(): number {
    return this.environment.connectTimeoutMs
  }

  get responseTimeoutMs(): number {
    return this.parts.timeouts.socketTimeoutMs
  }

  get streamIdleTimeoutMs(): number {
    return this.parts.timeouts.streamingTimeoutMs
  }

  get eventStreamIdleTimeoutMs(): number {
    return this.parts.timeouts.eventStreamTimeoutMs
  }

  get tunnelIdleTimeoutMs(): number {
    return this.parts.timeouts.socketTimeoutMs
  }

  /** A router is not told when the instance of a borrowed slot stops, and an open connection could delay that stop. */
  get announcedIdleMsMax(): number {
    return this.instance instanceof BorrowedSlot ? 0 : ANNOUNCED_IDLE_MS_MAX
  }

  get abandonedTimeoutMs(): number {
    return abandonedTimeoutMs(this.parts.timeouts)
  }

  /** The request's parts, with the debug headers known so far. */
  get context(): ProxiedRequestParts {
    const { parts } = this
    if (parts.debugHeaders === undefined || this.#instanceHeaders === undefined) return parts
    const outcome = outcomeHeaders(this.environment.nowMs() - this.grantedAtMs, this.retries)
    return { ...parts, debugHeaders: [...parts.debugHeaders, ...this.#instanceHeaders, ...outcome] }
  }

  /** Prepares a request that names a version. Returns a promise if it must wait to learn which host name its service accepts. */
  protected checkAddress(slot: Slot): Promise<void> | undefined {
    const { parts } = this
    const address = renameVersionHost(parts.descriptor, parts.exchange.head)
    this.#atAddress = address && { parts, address, slot, isRenamed: true }
    return this.#atAddress && this.environment.addressChecks.prepare(this.#atAddress)
  }

  /** Addresses the request to a slot's instance. @param sessionLines the response header lines of its session */
  protected aimAt(slot: Slot, sessionLines: string, nowMs: number): void {
    const { environment, parts } = this
    const { exchange, timeouts, answerHeaders } = parts
    this.instance = slot
    this.grantedAtMs = nowMs
    this.host = slot.host
    this.port = slot.port
    if (this.#atAddress !== undefined) {
      const reach = environment.addressChecks.reachOf(this.#atAddress)
      this.#atAddress.isRenamed = reach === 'none' || (reach === 'pages' && exchange.head.has('origin'))
    }
    this.extraRequestHead = environment.requestLinesOf(parts) + timeLeftLine(exchange.arrivedAtMs, timeouts, nowMs)
    this.changedRequestField = grpcTimeLeft(exchange.arrivedAtMs, timeouts, nowMs)
    this.extraResponseHead = environment.responseLinesOf(this.protocol, parts.descriptor) + sessionLines
    if (answerHeaders.length > 0) this.extraResponseHead += this.#render(answerHeaders)
    if (parts.debugHeaders !== undefined) this.#addDebugHeaders(slot)
  }

  /**
   * Drops a response which says that the version lacks a file, if another version may have it. The server of a
   * single-page application says so by sending its page.
   */
  protected declines(status: number, type: string | undefined): boolean {
    if (status === 404 || (status === 200 && type?.startsWith('text/html')))
      this.isDeclined = this.environment.mayHaveAsset(this.parts)
    return this.isDeclined
  }

  /**
   * Decides whether to retry, and counts the retry.
   *
   * @param isAllowed whether the per-request rules allow a retry
   * @param wasSent whether the request was sent; only then does its retry add load and use the service's retry budget
   */
  protected mayRetry(isAllowed: boolean, wasSent: boolean): boolean {
    const nowMs = this.environment.nowMs()
    if (!isAllowed || nowMs >= this.queuedUntilMs || (wasSent && !this.parts.runtime.retries.take(nowMs))) return false
    this.retries += 1
    return true
  }

  /** Makes a redirect point to the address that the client has used. */
  protected correctLocation(given: string | undefined): void {
    const request = this.#atAddress
    let moved = request && locationOnVersionHost(given, request.address)
    // A login that a form begins must name the same callback as the GET that ends it.
    if (request?.isRenamed && this.environment.addressChecks.reachOf(request) === 'pages')
      moved = queryOnVersionHost(moved ?? given, request.address) ?? moved
    this.replaceLocation(locationForClient(moved ?? given, this.parts.exchange, this.port) ?? moved)
  }

  protected replaceLocation(url: string | undefined): void {
    if (url !== undefined) this.replacedLocation = this.environment.renderHeader('location', url)
  }

  /** Learns from the answer of a version, and ends a stream or tunnel when its address stops leading its caller there. */
  protected followAddress(status: number, get: HeaderGetter): void {
    const { descriptor, exchange } = this.parts
    if (descriptor.discovery.version === undefined) return
    if (this.#atAddress?.isRenamed === false) this.environment.addressChecks.noteAnswer(this.#atAddress, status)
    const isTunnel = status === SWITCHING_PROTOCOLS
    if (!isTunnel && get('content-length') !== undefined) return
    // Use `bind`, because a closure would cost every request an allocation.
    this.#addressed = { descriptor, isTunnel, end: (isTunnel ? exchange.closeTunnel : exchange.abort).bind(exchange) }
    this.environment.addressedStreams.add(this.#addressed)
  }

  protected leaveAddress(): void {
    if (this.#addressed !== undefined) this.environment.addressedStreams.delete(this.#addressed)
  }

  #addDebugHeaders(slot: Slot): void {
    const { exchange, runtime, timeouts } = this.parts
    const waitedMs = this.grantedAtMs - exchange.arrivedAtMs
    const apiUrl = this.environment.apiUrlOf(exchange)
    this.#instanceHeaders = instanceHeaders({ runtime, slot, timeouts, waitedMs, apiUrl })
    this.lateResponseHead = () => this.#render(debugHeadersOf(this.context, runtime.id))
  }

  #render(headers: readonly HeaderPair[]): string {
    return headers.map(([name, value]) => this.environment.renderHeader(name, value)).join('')
  }
}
