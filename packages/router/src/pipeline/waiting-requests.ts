import type { ServiceId } from '@waiter/base'
import type { Descriptor } from '@waiter/services'
import { ProxiedRequest } from '../request/proxied-request.ts'
import type { ProxiedRequestParts, WaitingRequest } from '../request/request-environment.ts'
import type { ServiceRuntime } from '../services/service-runtime.ts'
import type { ServiceTable } from '../services/service-table.ts'
import type { VersionChooser } from '../versions/version-chooser.ts'

/** The errors for requests that would wait in vain. */
const FAILURES = {
  deleted: {
    code: 'token-deleted',
    message: 'The token was deleted while the request waited for an instance',
    details: {},
  },
  replaced: {
    code: 'token-changed',
    message: 'The token was changed while the request waited for an instance. Send the request again',
    details: {},
  },
}

export interface WaitingRequestsOptions {
  readonly table: ServiceTable
  readonly versions: Pick<VersionChooser, 'findReplacement'>
  /** Sends a request that has left its queue to another version. */
  readonly resend: (parts: ProxiedRequestParts, to: Descriptor) => void
}

/**
 * Moves queued requests from a version that cannot serve to the one that does. It resolves each request again from the
 * request's own descriptor, so it depends on no cache.
 */
export class WaitingRequests {
  readonly #options: WaitingRequestsOptions
  /** The services that had queued requests and no instance. Those without requests are dropped at the next event. */
  readonly #starved = new Set<ServiceRuntime>()

  constructor(options: WaitingRequestsOptions) {
    this.#options = options
  }

  /** Notes that a request waits for a service of which this router has no instance. */
  add(runtime: ServiceRuntime): void {
    this.#starved.add(runtime)
  }

  /** Handles a request that is queued again after a failed attempt. Its token may have changed in the meantime. */
  requeued(request: WaitingRequest): void {
    const { descriptor, runtime, session } = request.parts
    if (request.pinnedTo === undefined) this.#apply(request, this.#options.versions.findReplacement(descriptor))
    else if (!runtime.sessions?.keeps(request.pinnedTo)) session?.restart(request)
  }

  /** Handles a change of a token or of its rollout record. */
  tokenChanged(token: string): void {
    for (const runtime of this.#findStarved()) this.#move(runtime, token)
  }

  /** Handles the leader's update of a service, which also matters to requests for other versions of its tokens. */
  serviceChanged(serviceId: ServiceId): void {
    const changed = this.#options.table.get(serviceId)
    if (changed === undefined) return
    const { summary, sessions } = changed
    if (sessions !== undefined)
      for (const request of changed.pinnedRequests(instanceId => !sessions.keeps(instanceId)))
        if (request instanceof ProxiedRequest) request.parts.session?.restart(request)
    const isHealthy = (summary?.healthy ?? 0) > 0
    if (changed.machine.waiting > 0) {
      if (!isHealthy) this.#starved.add(changed)
      if (!isHealthy || summary?.successions.some(({ kind }) => kind === 'withdrawn')) this.#move(changed)
    }
    if (!isHealthy || this.#starved.size === 0) return
    const isShared = ({ token }: { readonly token: string }): boolean =>
      summary!.sourceTokens.some(sources => sources.some(source => source.token === token))
    for (const runtime of this.#findStarved()) if (runtime.sourceTokens.some(isShared)) this.#move(runtime)
  }

  #findStarved(): readonly ServiceRuntime[] {
    for (const runtime of this.#starved)
      if (runtime.machine.waiting === 0 || runtime.leases.size > 0) this.#starved.delete(runtime)
    return [...this.#starved]
  }

  /** @param token limits the move to the requests that name this token */
  #move(runtime: ServiceRuntime, token?: string): void {
    const replacements = new Map<Descriptor, ReturnType<VersionChooser['findReplacement']>>()
    for (const request of runtime.machine.queuedRequests()) {
      if (!(request instanceof ProxiedRequest)) continue
      const from = request.parts.descriptor
      if (token !== undefined && !from.tokens.some(source => source.token === token)) continue
      if (!replacements.has(from)) replacements.set(from, this.#options.versions.findReplacement(from))
      this.#apply(request, replacements.get(from))
    }
  }

  #apply(request: WaitingRequest, to: ReturnType<VersionChooser['findReplacement']>): void {
    const { runtime } = request.parts
    if (typeof to === 'string') {
      if (runtime.machine.cancel(request)) request.failed({ kind: 'service-failure', failure: FAILURES[to] })
      runtime.armTimer()
    } else if (to !== undefined) {
      const parts = request.leaveQueue()
      if (parts !== undefined) this.#options.resend(parts, to)
    }
  }
}
