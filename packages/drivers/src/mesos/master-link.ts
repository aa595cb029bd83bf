import { type Clock, type Logger, sleep, WaiterError } from '@waiter/base'
import { computeRetryDelayMs, type Reachability } from '@waiter/schedulers/driver'
import type { HttpClient } from './api/http-client.ts'
import type { MesosEvent } from './api/messages.ts'
import { createSubscribeCall, type FrameworkSettings } from './api/subscribe-call.ts'
import { Subscription } from './api/subscription.ts'
import type { FrameworkStore } from './state/framework-store.ts'

/** A subscription that lasts this long resets the back-off. */
const STABLE_MS = 5_000
/**
 * The master's error text for a removed framework. Waiter matches the text, because Mesos has no code for this error.
 */
const FRAMEWORK_REMOVED = 'Framework has been removed'
const PRINCIPAL_CHANGED = "Changing framework's principal is not allowed."

export interface MasterLinkOptions {
  readonly masters: readonly string[]
  readonly framework: FrameworkSettings
  readonly http: HttpClient
  readonly store: FrameworkStore
  readonly reachability: Reachability
  readonly clock: Clock
  readonly signal: AbortSignal
  readonly log: Logger
  /** Returns the event handler for a new subscription. */
  onSubscribed(subscription: Subscription): { receive(event: MesosEvent): void }
}

/**
 * Keeps the framework subscribed until `signal` aborts. It tries the masters in turn.
 *
 * @throws WaiterError `WTR_FENCED` when another leader has taken over
 */
export async function staySubscribed(options: MasterLinkOptions): Promise<void> {
  const { masters, store, reachability, clock, signal, log } = options
  let isLockedOut = false
  for (let turn = 0, failures = 0; !signal.aborted;) {
    // Mesos hands the framework to whoever subscribes last, so first confirm that this node still leads: rewriting the
    // framework id throws on a deposed leader, because only the leader can write to the store.
    await store.saveFrameworkId(store.frameworkId)
    const subscription = new Subscription(masters[turn % masters.length] ?? '', options)
    const beganMs = clock.nowMs()
    try {
      await follow(subscription, options)
    } catch (error) {
      if (signal.aborted) return
      if (error instanceof WaiterError && error.code === 'WTR_FENCED') throw error
      const { message, code } = error as NodeJS.ErrnoException
      const reason = describeFailure(message || String(code), subscription.master, store.frameworkId)
      reachability.failed(reason)
      // Only the first failure of an outage is logged, and that may have been another one.
      if (message === PRINCIPAL_CHANGED && !isLockedOut) log.error({ reason }, 'Mesos refuses the new principal')
      isLockedOut ||= message === PRINCIPAL_CHANGED
      if (message === FRAMEWORK_REMOVED) {
        log.warn({ frameworkId: store.frameworkId }, 'Mesos has removed the framework and its tasks; registering again')
        await store.saveFrameworkId(undefined)
      }
      turn += 1
      failures = clock.nowMs() - beganMs >= STABLE_MS ? 0 : failures + 1
      // Spread the back-off delay over one round of attempts on all masters.
      await sleep(clock, computeRetryDelayMs(Math.floor(failures / masters.length)) / masters.length, signal)
    }
  }
}

function describeFailure(message: string, master: string, frameworkId: string | undefined): string {
  if (message !== PRINCIPAL_CHANGED) return `${master}: ${message === 'aborted' ? 'the connection broke' : message}`
  const teardown = `curl --fail --location-trusted -u OPERATOR -d frameworkId=${frameworkId} ${master}/teardown`
  return `${master}: ${message} Restore the earlier mesos.credentials, or remove the framework, which restarts all instances: ${teardown}`
}

/**
 * Handles the events of one subscription until it fails. If it registered a new framework, which has only a short
 * failover timeout, it returns instead, so that the caller resubscribes with the configured timeout.
 */
async function follow(subscription: Subscription, options: MasterLinkOptions): Promise<void> {
  const { store, framework, reachability, log } = options
  const { frameworkId } = store
  let handler: ReturnType<MasterLinkOptions['onSubscribed']> | undefined
  for await (const event of subscription.events(createSubscribeCall(framework, frameworkId))) {
    if (event.type !== 'SUBSCRIBED') {
      handler?.receive(event)
      continue
    }
    // This write throws if this node was deposed while it was subscribing. A deposed leader that continued would not
    // recognize its successor's tasks, and would kill them.
    await store.saveFrameworkId(subscription.frameworkId)
    if (frameworkId === undefined) return
    reachability.succeeded()
    log.info({ frameworkId, master: subscription.master }, 'subscribed to Mesos')
    handler = options.onSubscribed(subscription)
  }
}
