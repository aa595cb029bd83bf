import type { ClientFacts, RequestError } from '@waiter/auth'
import type { Clock } from '@waiter/base'
import { type Descriptor, sessionHeaderOf } from '@waiter/services'
import type { QueuedRequest, SessionPlace, SessionQuestion } from '@waiter/slots'
import { ProxiedRequest } from '../request/proxied-request.ts'
import type { ProxiedRequestParts } from '../request/request-environment.ts'
import type { RequestSession } from '../request/request-session.ts'
import type { SessionCookies } from '../request/session-cookies.ts'
import { SESSION_UNKNOWN, serviceFailureError } from '../services/request-errors.ts'
import type { ServiceRuntime } from '../services/service-runtime.ts'
import type { ServiceTable } from '../services/service-table.ts'
import type { VersionChooser } from '../versions/version-chooser.ts'
import { type Lookup, RoutedSession, type SessionSteps, type Sought, sessionKeyOf } from './routed-session.ts'

/** How long a request waits for the leader's answer about its session. This covers the election of a new leader. */
const SESSION_LOOKUP_MS = 10_000
/** A request with short time-outs still waits this long for the answer. */
const LOOKUP_MS_MIN = 1_000
/** Limits how often one request looks for its session again, because the instance that it got has gone. */
const RESTARTS_MAX = 10

export interface SessionRouterOptions {
  readonly table: Pick<ServiceTable, 'get' | 'sessions'>
  readonly versions: Pick<VersionChooser, 'findSessionVersions'>
  readonly cookies: SessionCookies
  readonly clientFacts: Pick<ClientFacts, 'isHttps'>
  readonly renderHeader: (name: string, value: string) => string
  readonly schedule: Clock['schedule']
  /** Starts the request on a version, with the session that `open` returns for that version's runtime. */
  readonly start: (
    parts: ProxiedRequestParts,
    to: Descriptor,
    open: (runtime: ServiceRuntime) => RequestSession,
  ) => void
  /** Logs the request if its client leaves. The result ends that, and answers with the error if there is one. */
  readonly hold: (parts: ProxiedRequestParts) => (error?: RequestError) => void
}

/**
 * Sends an admitted request to the version and the instance that have its session (docs/guides/sessions.md). A known
 * session is found without waiting. A request whose instance is gone begins a new session.
 */
export class SessionRouter implements SessionSteps {
  readonly #options: SessionRouterOptions

  constructor(options: SessionRouterOptions) {
    this.#options = options
  }

  /** Routes a request to a service that has `affinity`. */
  route(parts: ProxiedRequestParts, restarts = 0): void {
    const { table, versions, cookies } = this.#options
    const { descriptor, exchange } = parts
    const header = sessionHeaderOf(descriptor.effective.affinity!)
    const value = header === undefined ? undefined : exchange.head.get(header)
    const key = value ? sessionKeyOf(value) : undefined
    const named = header === undefined ? cookies.read(exchange.head.get('cookie'), descriptor) : undefined
    const candidates = key === undefined && named === undefined ? [] : versions.findSessionVersions(descriptor)
    const serviceIds = candidates.map(({ serviceId }) => serviceId)
    const sought = { parts, header, key, serviceIds, restarts }
    if (key !== undefined) {
      const place = table.sessions.locate(serviceIds, key)
      if (place === undefined) this.#lookUp(sought, candidates, { serviceIds, key, proposal: undefined })
      else this.#start(sought, candidates, place)
    } else if (named === undefined || !serviceIds.includes(named.serviceId)) this.#start(sought, candidates, undefined)
    else if (table.get(named.serviceId)?.sessions?.keeps(named.instanceId)) this.#start(sought, candidates, named)
    // Another router may have learnt of a new instance before this one, so only the leader can say that it is gone.
    else this.#lookUp(sought, candidates, { serviceIds, key: '', proposal: named })
  }

  ask({ parts: { timeouts } }: Sought, question: SessionQuestion, onAnswer: (lookup: Lookup) => void): () => void {
    const { table, schedule } = this.#options
    const cancelQuestion = table.sessions.ask(question, place => {
      cancelTimer()
      onAnswer(place)
    })
    const patienceMs = Math.max(LOOKUP_MS_MIN, Math.min(timeouts.queueTimeoutMs, timeouts.totalTimeoutMs))
    const cancelTimer = schedule(cancelQuestion === undefined ? 0 : Math.min(SESSION_LOOKUP_MS, patienceMs), () => {
      cancelQuestion?.()
      onAnswer('unknown')
    })
    return () => {
      cancelTimer()
      cancelQuestion?.()
    }
  }

  bind(place: SessionPlace, key: string): void {
    this.#options.table.sessions.bind(place, key)
  }

  renderCookie({ parts: { descriptor, exchange } }: Sought, place: SessionPlace): string {
    const { cookies, clientFacts, renderHeader } = this.#options
    const headers = cookies.write(place, descriptor, clientFacts.isHttps(exchange))
    return headers.map(([name, value]) => renderHeader(name, value)).join('')
  }

  restart({ parts, restarts }: Sought, request: QueuedRequest): void {
    if (!(request instanceof ProxiedRequest) || request.leaveQueue() === undefined) return
    if (restarts < RESTARTS_MAX) this.route(parts, restarts + 1)
    else this.#options.hold(parts)(serviceFailureError(parts.runtime, SESSION_UNKNOWN))
  }

  #lookUp(sought: Sought, candidates: readonly Descriptor[], question: SessionQuestion): void {
    const { parts, key } = sought
    const release = this.#options.hold(parts)
    this.ask(sought, question, lookup => {
      if (parts.exchange.isFinished) return
      if (lookup === 'unknown' && key !== undefined) {
        release(serviceFailureError(parts.runtime, SESSION_UNKNOWN))
        return
      }
      release()
      // Without a leader, the router's own list of instances decides about a cookie.
      this.#start(sought, candidates, lookup === 'unknown' ? undefined : lookup)
    })
  }

  #start(sought: Sought, candidates: readonly Descriptor[], place: SessionPlace | undefined): void {
    const { parts } = sought
    const version = place && candidates.find(({ serviceId }) => serviceId === place.serviceId)
    const open = (runtime: ServiceRuntime): RequestSession =>
      new RoutedSession(sought, runtime, version && place?.instanceId, this)
    this.#options.start(parts, version ?? parts.descriptor, open)
  }
}
