import type { ClientFacts, RequestError } from '@waiter/auth'
import type { Clock } from '@waiter/base'
import { type Descriptor, isAffinityGuessed, sessionHeaderOf } from '@waiter/services'
import type { QueuedRequest, SessionPlace, SessionQuestion } from '@waiter/slots'
import { hasSessionId } from '../request/application-cookies.ts'
import { ProxiedRequest } from '../request/proxied-request.ts'
import type { ProxiedRequestParts } from '../request/request-environment.ts'
import type { RequestSession } from '../request/request-session.ts'
import type { SessionCookies } from '../request/session-cookies.ts'
import { SESSION_UNKNOWN, serviceFailureError } from '../services/request-errors.ts'
import type { ServiceRuntime } from '../services/service-runtime.ts'
import type { ServiceTable } from '../services/service-table.ts'
import type { VersionChooser } from '../versions/version-chooser.ts'
import { type Lookup, RoutedSession, type SessionSteps, type Sought, sessionKeyOf } from './routed-session.ts'
import type { ServiceFinder } from './service-finder.ts'

/**
 * A cookie that names an unknown instance waits this long for a leader, and then begins a new session. The time covers
 * slow elections. It is limited because such a cookie is usually stale, and a cluster without a leader must still serve.
 */
const COOKIE_LOOKUP_MS_MAX = 30_000
/** A request with short time-outs still waits this long for the answer. */
const LOOKUP_MS_MIN = 1_000
/** Limits how often one request looks for its session again, because the instance that it got has gone. */
const RESTARTS_MAX = 10

export interface SessionRouterOptions {
  readonly table: Pick<ServiceTable, 'get' | 'sessions'>
  readonly versions: Pick<VersionChooser, 'findReplacement' | 'findSessionVersions' | 'isOutdated'>
  readonly finder: Pick<ServiceFinder, 'refresh'>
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
  /** Resolves and checks the request again, because its token has changed. */
  readonly admitAgain: (parts: ProxiedRequestParts) => void
  /** Logs the request if its client leaves. The result ends that, and answers with the error if there is one. */
  readonly hold: (parts: ProxiedRequestParts) => (error?: RequestError) => void
}

/**
 * Sends an admitted request to the version and the instance that have its session (docs/reference/sessions.md). A known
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
    // A client whose instance has gone gets a new cookie at once, or each of its requests would look for that instance.
    const awaitsCookie = header === undefined && named === undefined && lacksEvidence(parts)
    const sought = { parts, header, key, awaitsCookie, serviceIds, restarts }
    if (key !== undefined) {
      const place = table.sessions.locate(serviceIds, key)
      if (place === undefined) this.#lookUp(sought, candidates, { serviceIds, key, proposal: undefined })
      else this.#start(sought, candidates, place)
    } else if (named === undefined) this.#start(sought, candidates, undefined)
    else if (!serviceIds.includes(named.serviceId)) this.#beginAnew(sought, this.#options.hold(parts))
    else if (table.get(named.serviceId)?.sessions?.keeps(named.instanceId)) this.#start(sought, candidates, named)
    // Another router may have learnt of a new instance before this one, so only the leader can say that it is gone.
    else this.#lookUp(sought, candidates, { serviceIds, key: '', proposal: named })
  }

  ask(
    { parts: { timeouts, descriptor } }: Sought,
    question: SessionQuestion,
    onAnswer: (lookup: Lookup) => void,
  ): () => void {
    const { table, versions, schedule } = this.#options
    // A newer version may have got the session meanwhile. The refusal of the proposal restarts the request.
    if (question.proposal !== undefined && versions.isOutdated(descriptor))
      return schedule(0, () => onAnswer(undefined))
    const cancelQuestion = table.sessions.ask(question, place => {
      cancelTimer()
      onAnswer(place)
    })
    const patienceMs = Math.max(LOOKUP_MS_MIN, Math.min(timeouts.queueTimeoutMs, timeouts.totalTimeoutMs))
    const waitMs = question.key === '' ? Math.min(COOKIE_LOOKUP_MS_MAX, patienceMs) : patienceMs
    const cancelTimer = schedule(cancelQuestion === undefined ? 0 : waitMs, () => {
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
    if (this.#options.versions.isOutdated(parts.descriptor)) this.#options.admitAgain(parts)
    else if (restarts < RESTARTS_MAX) this.route(parts, restarts + 1)
    else this.#options.hold(parts)(serviceFailureError(parts.runtime, SESSION_UNKNOWN))
  }

  #lookUp(sought: Sought, candidates: readonly Descriptor[], question: SessionQuestion): void {
    const { parts, key } = sought
    const release = this.#options.hold(parts)
    this.ask(sought, question, lookup => {
      if (parts.exchange.isFinished) return
      if (lookup === 'unknown' && key !== undefined) release(serviceFailureError(parts.runtime, SESSION_UNKNOWN))
      else if (lookup === undefined) this.#beginAnew(sought, release)
      else {
        release()
        // Without a leader, the router's own list of instances decides about a cookie.
        this.#start(sought, candidates, lookup === 'unknown' ? undefined : lookup)
      }
    })
  }

  /** Begins a new session, unless the token has a version that this router did not know, and that may have the session. */
  #beginAnew(sought: Sought, release: () => void): void {
    const { finder, versions, admitAgain } = this.#options
    const { parts } = sought
    void finder.refresh(parts.descriptor.tokens).then(() => {
      if (parts.exchange.isFinished) return
      release()
      if (versions.isOutdated(parts.descriptor)) return admitAgain(parts)
      // The version may have been withdrawn during the look-up, when the request was in no queue that could move it.
      const replacement = versions.findReplacement(parts.descriptor)
      const to = typeof replacement === 'object' ? replacement : parts.descriptor
      this.#options.start(parts, to, runtime => new RoutedSession(sought, runtime, undefined, this))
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

/** Returns true if Waiter has only guessed the `affinity`, and nothing in the request shows that the client has a session. */
function lacksEvidence({ descriptor: { effective, discovery }, exchange }: ProxiedRequestParts): boolean {
  const isGuessed = isAffinityGuessed(effective, discovery.metadata['deploy-keys'])
  return isGuessed && !hasSessionId(exchange.head.get('cookie'))
}
