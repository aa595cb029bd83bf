import { mock } from 'node:test'
import t from 'tap'
import { releaseMemoryWhenIdle } from '../src/process/release-memory.ts'

const MIB = 1024 * 1024

for (const [story, heapUsed, wanted] of [
  ['memory is released once after each busy period', 30 * MIB, [0, 1, 1, 1, 1, 2]],
  ['a large heap is left to V8', 500 * MIB, [0, 0, 0, 0, 0, 0]],
] as const) {
  t.test(story, async t => {
    let cpuMs = 0
    mock.timers.enable({ apis: ['setInterval'] })
    mock.method(process, 'cpuUsage', () => ({ user: cpuMs * 1_000, system: 0 }))
    mock.method(process, 'memoryUsage', () => ({ heapUsed }))
    t.teardown(() => mock.reset())
    let collections = 0
    releaseMemoryWhenIdle(() => collections++)
    const seen = [5_000, 100, 1_000, 100, 5_000, 100].map(usedMs => {
      cpuMs = usedMs
      mock.timers.tick(30_000)
      return collections
    })
    t.strictSame(seen, wanted)
  })
}
