import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { CpuFillWatch } from '../src/process/cpu/cpu-fill-watch.ts'

/** A host with two cores. `use` has the idle cores, and the cores that each instance takes. */
function startHost(use: { idle: number | null; each: number }, count = 2) {
  const clock = new VirtualClock()
  const host = { idleMs: 0, cpuMs: 50_000, reads: 0, fills: new Map<string, boolean>() }
  const readActivity = async () => ({ cpuMs: host.cpuMs, isRunnable: true })
  const instances = Array.from({ length: count }, () => ({ readActivity }))
  const readIdleMs = () => {
    host.reads += 1
    return use.idle === null ? null : host.idleMs
  }
  const hooks = { listHealthy: () => instances, report: (name, fills) => void host.fills.set(name, fills) }
  const watch = new CpuFillWatch<string>(clock, { cores: 2, readIdleMs }, hooks)
  const pass = async (ms: number) => {
    for (let passed = 0; passed < ms; passed += 250) {
      host.idleMs += 250 * use.idle
      host.cpuMs += 250 * use.each
      await clock.advance(250)
    }
  }
  watch.noteGrowth('a')
  return { host, watch, pass }
}

for (const [story, idle, each, count, fills] of [
  ['two busy instances fill two cores', 0, 0.8, 2, true],
  ['one thread does not', 1, 0.95, 1, false],
  ['nor do instances that leave half a core idle', 0.5, 0.7, 2, false],
  ['starts and neighbours do not count', 0, 0.2, 2, false],
  ['a host that cannot tell its idle time says no', null, 1, 2, false],
  ['some instances stand for very many', 0, 0.02, 80, true],
] as const)
  t.test(story, async t => {
    const { host, pass } = startHost({ idle, each }, count)
    await pass(250)
    t.equal(host.fills.get('a'), false, 'the CPU time of the start does not count')
    await pass(250)
    t.equal(host.fills.get('a'), fills)
  })

t.test('a service is watched while it fills the cores, and then the watch rests', async t => {
  const use = { idle: 0, each: 1 }
  const { host, pass } = startHost(use)
  await pass(30_000)
  t.equal(host.fills.get('a'), true)
  Object.assign(use, { idle: 2, each: 0 })
  await pass(250)
  t.equal(host.fills.get('a'), false)
  await pass(10_000)
  const { reads } = host
  await pass(5_000)
  t.equal(host.reads, reads)
})

t.test('a service that gives way to others loses its verdict, and a stopped watch looks no more', async t => {
  const { host, watch, pass } = startHost({ idle: 0, each: 1 })
  await pass(500)
  for (const name of 'bcde') watch.noteGrowth(name)
  t.equal(host.fills.get('a'), false)
  watch.stop()
  await pass(1_000)
  t.strictSame([...host.fills], [['a', false]])
})
