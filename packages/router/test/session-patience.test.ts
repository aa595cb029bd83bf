import t from 'tap'
import type { Sought } from '../src/pipeline/routed-session.ts'
import { SessionRouter, type SessionRouterOptions } from '../src/pipeline/session-router.ts'

const NO_LIMIT = Number.POSITIVE_INFINITY

for (const [story, key, queueTimeoutMs, totalTimeoutMs, wantedMs] of [
  ['a header waits for a leader as long as it would wait for a slot', 'hash', 300_000, NO_LIMIT, 300_000],
  ['a header does not wait beyond its total time-out', 'hash', 300_000, 20_000, 20_000],
  ['a cookie gives up earlier, so that a stale one is served without a leader', '', 300_000, NO_LIMIT, 30_000],
  ['a cookie does not wait beyond its queue time-out', '', 5_000, NO_LIMIT, 5_000],
] as const)
  t.test(story, async t => {
    const delays: number[] = []
    const cancel = (): void => undefined
    const schedule = (delayMs: number): (() => void) => {
      delays.push(delayMs)
      return cancel
    }
    const options = { table: { sessions: { ask: () => cancel } }, schedule }
    const sought = { parts: { timeouts: { queueTimeoutMs, totalTimeoutMs } } }
    const router = new SessionRouter(options as unknown as SessionRouterOptions)
    router.ask(sought as Sought, { serviceIds: ['s'], key, proposal: undefined }, () => t.fail('answered'))
    t.strictSame(delays, [wantedMs])
  })
