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

t.test('a new session begins on the fallback if its version is withdrawn during the look-up', async t => {
  const descriptor = { serviceId: 'bad', effective: { affinity: 'header:x-session' } }
  const started = Promise.withResolvers<unknown>()
  let answer = (_place: undefined): void => undefined
  let replacement: object | undefined
  const cancel = (): void => undefined
  const ask = (_question: unknown, onAnswer: typeof answer): (() => void) => {
    answer = onAnswer
    return cancel
  }
  const options = {
    table: { sessions: { locate: () => undefined, ask } },
    versions: { findSessionVersions: () => [descriptor], isOutdated: () => false, findReplacement: () => replacement },
    finder: { refresh: async () => undefined },
    schedule: () => cancel,
    hold: () => cancel,
    start: (_parts: unknown, to: unknown) => started.resolve(to),
  }
  const timeouts = { queueTimeoutMs: 300_000, totalTimeoutMs: NO_LIMIT }
  const parts = { descriptor, timeouts, exchange: { head: { get: () => 'new' } } }
  new SessionRouter(options as unknown as SessionRouterOptions).route(parts as unknown as Sought['parts'])
  replacement = { serviceId: 'good' }
  answer(undefined)
  t.equal(await started.promise, replacement)
})
