import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { chooseStart, type UnfinishedStart } from '../src/process/cpu/choose-start.ts'
import { findHostCpu, type HostCpu } from '../src/process/cpu/host-cpu.ts'
import { type AdmittedStart, StartAdmission } from '../src/process/cpu/start-admission.ts'

type Start = UnfinishedStart<string>
const start = (service: string, more: Partial<Start> = {}): Start => ({
  ...{ service, isFirst: false, load: 1, cpuMs: 0, ageMs: 0 },
  ...more,
})
const first = (service: string, more: Partial<Start> = {}): Start => start(service, { isFirst: true, ...more })
const ofOneOwner = (hasInstance: (service: string) => boolean) => ({ hasInstance, ownerOf: () => 'alice' })
const asleep = Array.from({ length: 50 }, () => first('a', { load: 0 }))

// Only the service `new` has no instance.
for (const [story, cores, freeCores, starts, waiting, want] of [
  ['an idle host admits at once', 1, 0, [], ['new'], 'new'],
  ['a full host admits one start', 4, 0, [], ['a'], 'a'],
  ['so does a fraction of a core', 0.3, 0.3, [], ['a'], 'a'],
  ['a full host admits no second start of a service', 4, 0, [start('a')], ['a'], undefined],
  ['a full host does not make one service wait for the starts of another', 4, 0, [start('a')], ['a', 'b'], 'b'],
  ['a full host admits no more starts than it has cores', 2, 0, [start('a'), start('b')], ['c'], undefined],
  ['each free core takes a start', 4, 2.8, [start('a'), start('a')], ['a'], 'a'],
  ['idle cores beyond the quota take none', 2, 30, [start('a'), start('a')], ['a'], undefined],
  ['starts that only wait do not count', 1, 1, asleep, ['a'], 'a'],
  ['services take turns', 2, 2, [start('a')], ['b', 'a'], 'b'],
  ['a first instance goes before further ones', 2, 2, [], ['a', 'new'], 'new'],
  ['a first instance does not wait for further ones', 1, 0, [start('a')], ['a', 'new'], 'new'],
  ['a first instance does not wait for a free core', 2, 0, [first('a')], ['new'], 'new'],
  ['first instances wait for each other', 2, 2, [first('a'), first('b')], ['new'], undefined],
  ['a start that has computed for long lets others pass', 1, 0, [first('a', { cpuMs: 2_000 })], ['new'], 'new'],
  ['so does one that gets no CPU', 1, 0, [first('a', { ageMs: 10_000 })], ['a', 'b'], 'b'],
  ['it holds up its own service for good', 1, 1, [first('a', { cpuMs: 1e6, ageMs: 1e6 })], ['a'], undefined],
] as const)
  t.test(story, async t => {
    t.equal(chooseStart({ cores, freeCores, starts, waiting, ...ofOneOwner(service => service !== 'new') }), want)
  })

t.test("one owner's first instances leave a core to another owner", async t => {
  const choose = (cores: number, running: string[], waiting: string[]) =>
    chooseStart({
      cores,
      freeCores: 0,
      starts: running.map(service => first(service)),
      waiting,
      hasInstance: service => service.endsWith('old'),
      ownerOf: service => service.split('/')[0]!,
    })
  t.equal(choose(2, ['bob/1', 'bob/2'], ['bob/3', 'alice/old', 'alice/1']), 'alice/1')
  t.equal(choose(2, ['bob/1', 'alice/1'], ['bob/2', 'alice/2']), undefined)
  t.equal(choose(1, ['bob/1'], ['alice/1']), undefined)
})

/** Lets one service ask for 20 instances whose starts never end, and returns how many are admitted after each time. */
async function countAdmitted(
  cpu: (clock: VirtualClock) => HostCpu,
  activity: (ageMs: number) => { cpuMs: number; isRunnable: boolean } | null,
  timesMs: readonly number[],
): Promise<number[]> {
  const clock = new VirtualClock()
  let admitted = 0
  const admit = (): void => {
    while (
      admitted < 20 &&
      admission.choose(
        ['s'],
        ofOneOwner(() => admitted > 0),
      ) !== undefined
    ) {
      const fromMs = clock.nowMs()
      admission.admit('s', admitted++ === 0).follow(async () => activity(clock.nowMs() - fromMs))
    }
  }
  const admission = new StartAdmission<string>(clock, cpu(clock), admit)
  admit()
  const counts: number[] = []
  for (const timeMs of timesMs) {
    await clock.advance(timeMs)
    counts.push(admitted)
  }
  return counts
}

const withIdle = (cores: number, idle: number) => (clock: VirtualClock) => ({
  cores,
  readIdleMs: () => idle * clock.nowMs(),
})

t.test('starts that compute get as many cores as nothing else uses', async t => {
  let usedMs = 0
  let running = 0
  const clock = new VirtualClock()
  const admit = (): void => {
    while (
      admission.choose(
        ['s'],
        ofOneOwner(() => running > 0),
      ) !== undefined
    ) {
      const fromMs = clock.nowMs()
      usedMs -= fromMs
      admission.admit('s', running++ === 0).follow(async () => ({ cpuMs: clock.nowMs() - fromMs, isRunnable: true }))
    }
  }
  // Others use five of eight cores.
  const readIdleMs = (): number => (3 - running) * clock.nowMs() - usedMs
  const admission = new StartAdmission<string>(clock, { cores: 8, readIdleMs }, admit)
  admit()
  await clock.advance(30_000)
  t.equal(running, 3)
})

t.test('a start that is runnable counts although it gets no CPU', async t => {
  t.strictSame(await countAdmitted(withIdle(8, 0), () => ({ cpuMs: 0, isRunnable: true }), [30_000]), [1])
})

t.test('starts that sleep are all admitted within moments, even on a full host', async t => {
  t.strictSame(await countAdmitted(withIdle(1, 0), () => ({ cpuMs: 0, isRunnable: false }), [0, 200]), [1, 20])
})

t.test('a start that cannot be measured counts for two seconds', async t => {
  t.strictSame(await countAdmitted(withIdle(1, 0), () => null, [1_900, 200]), [1, 2])
})

t.test('an old start counts until it has been measured, although nobody has waited for it before', async t => {
  const clock = new VirtualClock()
  const admission = new StartAdmission<string>(clock, withIdle(1, 0)(clock), () => undefined)
  const facts = ofOneOwner(() => true)
  admission.admit('s', true).follow(async () => ({ cpuMs: 0, isRunnable: false }))
  await clock.advance(3_000)
  t.equal(admission.choose(['s'], facts), undefined)
  await clock.advance(1)
  t.equal(admission.choose(['s'], facts), 's')
})

t.test('only the idle time of the allowed cores counts', async t => {
  const files: Record<string, string> = {
    '/proc/self/status': 'Cpus_allowed:\tb\nCpus_allowed_list:\t0-1,3\n',
    '/proc/stat': `cpu  9 9 9 9 9\n${[0, 1, 2, 3].map(cpu => `cpu${cpu} 5 5 5 ${10 ** cpu} 1 7\n`).join('')}`,
  }
  t.equal(findHostCpu({ membership: '', mounts: '', read: path => files[path] }).readIdleMs(), 10_140)
  t.equal(findHostCpu({ membership: '', mounts: '', read: () => undefined }).readIdleMs(), null)
})

t.test('cheap starts share a core, until one proves expensive', async t => {
  const clock = new VirtualClock()
  const unfinished: AdmittedStart[] = []
  let cpuMs = 0
  const admit = (): void => {
    while (
      admission.choose(
        ['new'],
        ofOneOwner(() => false),
      ) !== undefined
    ) {
      const admitted = admission.admit('new', true)
      admitted.follow(async () => ({ cpuMs, isRunnable: true }))
      unfinished.push(admitted)
    }
  }
  const admission = new StartAdmission<string>(clock, withIdle(2, 0)(clock), admit)
  const finish = (count: number): number => {
    for (let left = count; left > 0; left--) unfinished.shift()?.end(true)
    return unfinished.length
  }
  admit()
  t.strictSame([finish(0), finish(2), finish(100)], [2, 5, 12])
  cpuMs = 60
  await clock.advance(100)
  t.equal(finish(12), 2)
})

t.test('a cheap start counts as cheap although a full machine has made it slow', async t => {
  const countAfterSlowStarts = async (cpuMs: number, isHealthy = true): Promise<number> => {
    const clock = new VirtualClock()
    const unfinished: AdmittedStart[] = []
    const facts = ofOneOwner(() => false)
    let readAtMs = 0
    const admit = (): void => {
      while (admission.choose(['new'], facts) !== undefined) {
        const admitted = admission.admit('new', true)
        admitted.follow(async () => {
          readAtMs = clock.nowMs()
          return { cpuMs, isRunnable: true }
        })
        unfinished.push(admitted)
      }
    }
    const admission = new StartAdmission<string>(clock, withIdle(2, 0)(clock), admit)
    admit()
    await clock.advance(1_000)
    while (clock.nowMs() < readAtMs + 60) await clock.advance(1)
    for (const start of unfinished.splice(0)) start.end(isHealthy)
    await clock.advance(0)
    return unfinished.length
  }
  t.equal(await countAfterSlowStarts(10), 5)
  t.equal(await countAfterSlowStarts(60), 2)
  t.equal(await countAfterSlowStarts(0, false), 2, 'the processes of a failed start have gone, with their CPU time')
})
