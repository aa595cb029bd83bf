import { type Clock, sleep } from '@waiter/base'
import { computeRetryDelayMs, type Reachability } from '@waiter/schedulers/driver'
import { appIdOf } from './app-spec.ts'
import type { AppTable } from './app-table.ts'
import type { MarathonApi } from './marathon-api.ts'
import { hasEnded, type MarathonEvent } from './messages.ts'

/**
 * The interval for reconnecting and listing all apps. Marathon drops events for slow readers, and a connection can die
 * silently.
 */
const SESSION_MS = 30_000
/** The interval for polling the launch queue while an app has fewer tasks than requested. */
const QUEUE_EVERY_MS = 2_000

export interface FollowOptions {
  readonly api: MarathonApi
  readonly apps: AppTable
  /** Events of apps without this prefix are ignored. */
  readonly servicePrefix: string
  readonly reachability: Reachability
  readonly clock: Clock
  readonly signal: AbortSignal
}

/**
 * Keeps the cache of Marathon apps up to date until the signal aborts. Each Marathon event causes its app to be read
 * again from the API.
 */
export async function followMarathon(options: FollowOptions): Promise<void> {
  const { reachability, clock, signal } = options
  let failures = 0
  while (!signal.aborted) {
    const session = new AbortController()
    try {
      await runSession(options, session, () => {
        failures = 0
        reachability.succeeded()
      })
    } catch (error) {
      if (!signal.aborted) reachability.failed((error as Error).message)
      failures += 1
    }
    session.abort()
    if (failures > 0) await sleep(clock, computeRetryDelayMs(failures), signal)
  }
}

/** Opens the event stream before listing the apps, so that no change is missed in between. */
async function runSession(options: FollowOptions, session: AbortController, onListed: () => void): Promise<void> {
  const { api, apps, clock } = options
  const signal = AbortSignal.any([options.signal, session.signal])
  void readEvents(await api.openEvents(signal), options, error => session.abort(error))
  await apps.refreshAll()
  signal.throwIfAborted()
  onListed()
  for (const endMs = clock.nowMs() + SESSION_MS; clock.nowMs() < endMs;) {
    await sleep(clock, QUEUE_EVERY_MS, signal)
    signal.throwIfAborted()
    await apps.explainShortages()
  }
}

async function readEvents(
  events: AsyncIterable<MarathonEvent>,
  { apps, servicePrefix }: FollowOptions,
  fail: (error: unknown) => void,
): Promise<void> {
  const prefix = appIdOf(servicePrefix)
  try {
    for await (const event of events) {
      const appId = event.eventType === 'api_post_event' ? event.appDefinition.id : event.appId
      const app = apps.get(appId)
      if (event.eventType === 'status_update_event' && hasEnded(event.taskStatus))
        app?.noteEnd({ ...event, state: event.taskStatus })
      if (app !== undefined || appId.startsWith(prefix)) apps.refresh(appId).catch(fail)
    }
    fail(new Error('Marathon closed the event stream'))
  } catch (error) {
    fail(new Error(`The event stream of Marathon broke: ${(error as Error).message}`))
  }
}
