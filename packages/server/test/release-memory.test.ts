import { mock } from 'node:test'
import t from 'tap'
import { releaseMemoryWhenIdle } from '../src/process/release-memory.ts'

const MIB = 1024 * 1024

for (const [story, heapUsed, wanted] of [
  ['memory is released once after each busy period', 30 * MIB, ['', 'young,all', '', 'young', '', 'young,all']],
  [
    'a large old generation is left to V8, which saves memory until the next check',
    500 * MIB,
    ['', 'young,save', 'stop', 'young', '', 'young,save'],
  ],
] as const) {
  t.test(story, async t => {
    let cpuMs = 0
    mock.timers.enable({ apis: ['setInterval'] })
    mock.method(process, 'cpuUsage', () => ({ user: cpuMs * 1_000, system: 0 }))
    mock.method(process, 'memoryUsage', () => ({ heapUsed }))
    t.teardown(() => mock.reset())
    const collections: string[] = []
    releaseMemoryWhenIdle(
      onDone => {
        collections.push('all')
        onDone()
      },
      () => collections.push('young'),
      isOn => collections.push(isOn ? 'save' : 'stop'),
    )
    const seen = [5_000, 100, 1_000, 100, 5_000, 100].map(usedMs => {
      cpuMs = usedMs
      mock.timers.tick(30_000)
      return collections.splice(0).join()
    })
    t.strictSame(seen, wanted)
  })
}

t.test('light use is followed by a collection only when the heap has reached a new size', async t => {
  let heapMib = 0
  mock.timers.enable({ apis: ['setInterval'] })
  mock.method(process, 'cpuUsage', () => ({ user: 0, system: 0 }))
  mock.method(process, 'memoryUsage', () => ({ heapUsed: heapMib * MIB }))
  t.teardown(() => mock.reset())
  const collectedAt: number[] = []
  releaseMemoryWhenIdle(onDone => {
    collectedAt.push(heapMib)
    heapMib = 20
    onDone()
  })
  for (heapMib of [40, 22, 25, 25, 27, 30, 25, 500]) mock.timers.tick(30_000)
  t.strictSame(collectedAt, [40, 25, 30])
})
