import { mock } from 'node:test'
import t from 'tap'
import { CachedSelections, type CacheEntry, UNSWEPT_MAX } from '../src/versions/cached-selections.ts'

const MINUTE = 60_000

for (const [count, left] of [
  [UNSWEPT_MAX, UNSWEPT_MAX],
  [UNSWEPT_MAX + 1, 1],
] as const)
  t.test(`of ${count} selections, of which one is in use, ${left} stay although no new one is added`, async t => {
    mock.timers.enable({ apis: ['setTimeout', 'Date'] })
    t.teardown(() => mock.timers.reset())
    const cache = new CachedSelections<number>(10_000, () => Date.now())
    const place = new Map<string, CacheEntry<number>>()
    let released = 0
    for (let selection = 0; selection < count; selection++) {
      const name = `token-${selection}`
      cache.add({ selection, place, name, tokens: new Set([name]), releases: [], state: 'new', isUsed: false }, () => {
        released += 1
      })
    }
    for (let minute = 0; minute < 6; minute++) {
      place.get('token-0')!.isUsed = true
      mock.timers.tick(MINUTE)
    }
    t.strictSame([cache.size, place.size, released], [left, left, count - left])
  })
