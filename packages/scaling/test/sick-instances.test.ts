import { createPrng } from '@waiter/base'
import { type Hang, MemoryReplacements, type SickInstance, SickInstances } from '@waiter/scaling'
import t from 'tap'

const STEP_MS = 100
const MINUTE = 60_000

/** Gets one request in each step, and sends it to the first instance that its treatment allows. */
class Service {
  readonly sick = new SickInstances()
  readonly replaced: SickInstance[] = []
  readonly hangs = new Map<string, Hang>()
  readonly inUse = new Map<string, number>()
  readonly served = new Map<string, number>()
  instances: { instanceId: string; healthyAtMs: number }[]
  fails: (instanceId: string) => boolean = () => false
  startsSuccessors = true
  isRoundRobin = false
  isQueueStanding = false
  failures = 0
  nowMs = 0
  readonly #count: number

  constructor(names = 'abc') {
    this.#count = names.length
    this.instances = [...names].map(instanceId => ({ instanceId, healthyAtMs: -MINUTE }))
  }

  get replacedIds(): string {
    return this.replaced.map(({ instanceId }) => instanceId).join('')
  }

  pass(ms: number, hasTraffic = true): this {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; this.nowMs += STEP_MS) {
      if (hasTraffic) this.#serve()
      this.#review()
    }
    return this
  }

  #serve(): void {
    const ids = this.instances.map(({ instanceId }) => instanceId).filter(id => !this.hangs.has(id))
    const having = (treatment: string | undefined) => ids.filter(id => this.sick.treatmentOf(id) === treatment)
    const usual = having(undefined)
    const turn = this.isRoundRobin ? (this.nowMs / STEP_MS) % usual.length : 0
    const id = having('test')[0] ?? usual[turn] ?? having('last-choice')[0]
    if (id === undefined) return
    const failed = Number(this.fails(id))
    this.failures += failed
    this.served.set(id, (this.served.get(id) ?? 0) + 1)
    this.sick.add(id, { answered: 1 - failed, failed, otherAnswers: 0 }, this.nowMs)
  }

  #review(): void {
    const { instances, hangs, isQueueStanding, nowMs } = this
    if (!this.sick.needsReview(hangs.size > 0, nowMs)) return
    const isComplete = instances.length === this.#count
    const found = this.sick.review({
      instances,
      hangs,
      inUse: this.inUse,
      isComplete,
      isQueueStanding,
      failuresMin: 5,
      slowestSuccessMs: 0,
      nowMs,
    })
    if (found === undefined) return
    this.replaced.push(found)
    this.sick.forget(found.instanceId)
    this.hangs.delete(found.instanceId)
    this.instances = instances.filter(({ instanceId }) => instanceId !== found.instanceId)
    if (this.startsSuccessors) this.instances.push({ instanceId: `${this.replaced.length}`, healthyAtMs: nowMs })
  }
}

function failing(names: string, service = new Service()): Service {
  service.fails = id => names.includes(id)
  return service
}

t.test('K1 three failures make a suspect, which rests; two do not, and good answers end a series', async t => {
  const service = failing('a').pass(200)
  t.equal(service.sick.treatmentOf('a'), undefined)
  failing('', service).pass(200)
  t.equal(failing('a', service).pass(200).sick.treatmentOf('a'), undefined)
  t.equal(service.pass(100).sick.treatmentOf('a'), 'rest')
})

t.test('K1 no instance rests while all are known to fail, or if it has no sibling', async t => {
  const all = failing('abc')
  all.isRoundRobin = true
  t.strictSame([...all.pass(MINUTE).served.values()], [200, 200, 200])
  const alone = failing('a', new Service('a')).pass(MINUTE)
  t.strictSame([alone.served.get('a'), alone.replacedIds], [600, ''])
})

t.test('K2 an instance that fails again between two good rests is replaced, with the evidence', async t => {
  const service = failing('a').pass(5_000)
  t.match(service.replaced, [
    { evidence: 'Instance a failed 11 requests in a test, while other instances answered 20 of 20 in its place.' },
  ])
  t.equal(service.pass(MINUTE).failures, 14)
})

t.test('K2 requests that were running when an instance broke do not buy it a pause, but only once', async t => {
  const service = failing('a').pass(300)
  const treatmentAfterLateAnswers = () => {
    service.sick.add('a', { answered: 2, failed: 0, otherAnswers: 0 }, service.nowMs)
    return service.pass(300).sick.treatmentOf('a')
  }
  t.equal(treatmentAfterLateAnswers(), 'rest')
  t.equal(treatmentAfterLateAnswers(), undefined)
})

t.test('K2 a burst on a failing route does not end a test, so the next good answers clear the suspect', async t => {
  for (const burst of [5, 10, 49]) {
    const service = failing('', failing('a').pass(300)).pass(1_000)
    t.equal(service.sick.treatmentOf('a'), 'test')
    for (let count = 0; count < burst; count++)
      service.sick.add('a', { answered: 0, failed: 1, otherAnswers: 0 }, service.nowMs + count)
    t.equal(service.pass(5_000, false).sick.treatmentOf('a'), 'test', 'silence is no evidence')
    t.strictSame([service.pass(MINUTE).replacedIds, service.sick.key], ['', ''], `${burst} requests`)
  }
})

t.test('K2 under heavy traffic, a test ends at fifty failures, however short it was', async t => {
  const service = failing('a').pass(1_300)
  service.sick.add('a', { answered: 0, failed: 50, otherAnswers: 0 }, service.nowMs)
  t.equal(service.pass(STEP_MS, false).sick.treatmentOf('a'), 'rest')
  t.equal(service.pass(2_000).replacedIds, 'a')
})

t.test('K2 an outage of any length replaces nothing, and ends the rests', async t => {
  for (let ms = STEP_MS; ms <= 25_000; ms += STEP_MS) {
    const service = failing('', failing('abc').pass(ms)).pass(20_000)
    if (service.replacedIds + service.sick.key !== '') t.fail(`an outage of ${ms} ms`)
  }
  t.equal(failing('abc').pass(60 * MINUTE).replacedIds, '')
})

t.test('K2 a route that fails on every instance replaces nothing in an hour, whatever its share', async t => {
  for (const percent of [10, 20, 30, 50, 70, 90])
    for (const isRoundRobin of [false, true]) {
      const random = createPrng(percent)
      const service = Object.assign(new Service(), { isRoundRobin, fails: () => random.below(100) < percent })
      t.equal(service.pass(60 * MINUTE).replacedIds, '', `${percent} %`)
    }
})

t.test('K2 a sick instance is also found while its siblings fail a fifth of the requests', async t => {
  const service = new Service()
  service.fails = id => id === 'a' || service.nowMs % 500 === 0
  t.match(service.pass(MINUTE).replaced, [{ evidence: /^Instance a failed 22 requests/ }])
})

t.test('K3 a sibling that fails alike rests too, so two sick instances of three are replaced', async t => {
  for (const isRoundRobin of [false, true])
    t.equal(Object.assign(failing('ab'), { isRoundRobin }).pass(15_000).replacedIds, 'ab')
})

t.test('K4 a hang needs the answer of a sibling to the same URL, and ten seconds', async t => {
  const hanging = (requests: number, isOvertaken: boolean): Service => {
    const service = new Service()
    service.hangs.set('a', { requests, sinceMs: 0, isOvertaken })
    return service
  }
  t.equal(hanging(16, false).pass(10 * MINUTE).replacedIds, '', 'one route hangs')
  const service = hanging(16, true).pass(9_900)
  t.strictSame([service.sick.treatmentOf('a'), service.replacedIds], ['rest', ''])
  t.match(service.pass(200).replaced, [{ evidence: /^Instance a left 16 requests unanswered for up to 10 s, while/ }])
  const single = hanging(4, true).pass(59_900)
  t.equal(single.sick.key, '', 'a few requests may be long ones')
  t.match(single.pass(2_000).replaced, [{ instanceId: 'a', mayBeBusy: true }])
})

t.test('K4 an instance does not hang while it answers at another router, or if its siblings hang too', async t => {
  const answering = new Service()
  answering.hangs.set('a', { requests: 16, sinceMs: 0, isOvertaken: true })
  for (let second = 0; second < 60; second++) {
    answering.sick.add('a', { answered: 0, failed: 0, otherAnswers: 1 }, answering.nowMs)
    answering.pass(1_000)
  }
  t.equal(answering.replacedIds + answering.sick.key, '')
  const all = new Service()
  for (const id of 'abc') all.hangs.set(id, { requests: 16, sinceMs: 0, isOvertaken: true })
  t.equal(all.pass(MINUTE).replacedIds + all.sick.key, '')
})

t.test('K4 new requests that hang in a test count as failures', async t => {
  const service = new Service()
  service.hangs.set('a', { requests: 5, sinceMs: 0, isOvertaken: false })
  t.equal(service.pass(12_000).sick.treatmentOf('a'), 'test')
  service.hangs.set('a', { requests: 10, sinceMs: 0, isOvertaken: false })
  t.equal(service.pass(2_000).replacedIds, 'a')
})

t.test('K4 requests that hung before a test do not count when they time out in it', async t => {
  const service = new Service()
  service.hangs.set('a', { requests: 6, sinceMs: 0, isOvertaken: false })
  t.equal(service.pass(12_000).sick.treatmentOf('a'), 'test')
  service.hangs.clear()
  service.sick.add('a', { answered: 0, failed: 6, otherAnswers: 0 }, service.nowMs)
  t.strictSame([service.pass(MINUTE).replacedIds, service.sick.key], ['', ''])
})

t.test('V2 a scale-down prefers an instance that fails or hangs, but not one with long requests', async t => {
  const isSuspect = ({ sick, hangs, nowMs }: Service): boolean =>
    sick.isSuspect('a', { hangs, nowMs, slowestSuccessMs: 0 })
  t.equal(isSuspect(new Service().pass(1_000)), false)
  for (const ms of [300, 1_500, 2_000]) t.equal(isSuspect(failing('a').pass(ms)), true, `at ${ms} ms of its trial`)
  for (const isOvertaken of [false, true]) {
    const service = new Service()
    service.hangs.set('a', { requests: 16, sinceMs: 0, isOvertaken })
    t.equal(isSuspect(service.pass(5_000)), isOvertaken)
  }
})

t.test('K5 a rest ends without requests, under a standing queue, and with the last sibling', async t => {
  const resting = (): Service => failing('a').pass(300)
  t.equal(resting().pass(MINUTE, false).sick.treatmentOf('a'), 'rest')
  t.equal(resting().pass(10 * MINUTE + 1_000, false).sick.key, '')
  t.equal(Object.assign(resting(), { isQueueStanding: true }).pass(11_000, false).sick.key, '')
  const last = resting()
  last.instances.length = 1
  t.equal(last.pass(STEP_MS, false).sick.key, '')
})

t.test('K6 the next replacement waits for the successor, and the last good instance stays', async t => {
  const service = Object.assign(failing('ab'), { startsSuccessors: false }).pass(10 * MINUTE)
  t.strictSame([service.replacedIds, service.sick.treatmentOf('b')], ['a', 'last-choice'])
  service.instances.push({ instanceId: 'd', healthyAtMs: service.nowMs })
  t.equal(service.pass(5_000).replacedIds, 'ab')
})

t.test('K7 a client that fools every trial gets ever fewer instances replaced', async t => {
  const service = new Service()
  service.fails = id => id === service.instances[0]?.instanceId || service.sick.treatmentOf(id) === 'test'
  const minutes = service.pass(180 * MINUTE).replaced.map(({ atMs }) => Math.floor(atMs / MINUTE))
  t.strictSame(minutes, [0, 0, 1, 5, 21, 81, 141])
})

t.test('K8 a new instance may warm up as the last choice, and good answers clear it', async t => {
  for (const isCured of [false, true]) {
    const service = failing('a')
    service.instances[0]!.healthyAtMs = 0
    t.strictSame([service.pass(20_000).replacedIds, service.sick.treatmentOf('a')], ['', 'last-choice'])
    if (isCured) failing('', service)
    t.strictSame([service.pass(20_000).replacedIds, service.sick.key], [isCured ? '' : 'a', ''])
  }
})

t.test('K9 young instances are replaced for their memory three times, and then only after a kill', async t => {
  const memory = new MemoryReplacements()
  t.strictSame(
    Array.from({ length: 5 }, () => memory.admit(MINUTE, false)),
    [true, true, true, false, false],
  )
  t.equal(memory.admit(60 * MINUTE, false), true, 'an old one')
  t.equal(memory.admit(MINUTE, true), true, 'a proven leak')
})

const NONE = { answered: 0, failed: 0, otherAnswers: 0, overloads: 0, faults: 0 }

t.test(
  'K10 faults show a broken instance after 10 s without a good answer, or a minute if it has requests',
  async t => {
    const secondsUntilBroken = (outcomesAt: (second: number) => object, inUse = 0, hang?: Hang): number | undefined => {
      const sick = new SickInstances()
      const facts = {
        failuresMin: 5,
        slowestSuccessMs: 0,
        inUse: new Map([['a', inUse]]),
        hangs: new Map(hang && [['a', hang]]),
      }
      for (let second = 0; second < 600; second++) {
        sick.add('a', { ...NONE, ...outcomesAt(second) }, second * 1_000)
        if (sick.judgeFaults('a', { ...facts, nowMs: second * 1_000 }) !== undefined) return second
      }
      return undefined
    }
    const fault = () => ({ failed: 1, faults: 1 })
    const burst = (second: number) => ({ faults: second === 0 ? 50 : 0 })
    t.equal(secondsUntilBroken(fault), 10)
    t.equal(secondsUntilBroken(fault, 8), 60, 'it may be full')
    t.equal(
      secondsUntilBroken(second => ({ faults: Number(second % 30 === 0) })),
      120,
      'a quiet site',
    )
    t.equal(
      secondsUntilBroken(() => ({ failed: 1, faults: undefined })),
      10,
      'a router of 0.4.0',
    )
    t.equal(
      secondsUntilBroken(() => ({ failed: 9 })),
      undefined,
      'Retry-After, or a broken network',
    )
    t.equal(
      secondsUntilBroken(second => ({ faults: 9, answered: Number(second % 10 === 9) })),
      undefined,
      'other routes',
    )
    t.equal(secondsUntilBroken(burst), undefined, 'one burst')
    t.equal(secondsUntilBroken(burst, 50, { requests: 50, sinceMs: 0, isOvertaken: false }), 60, 'all slots hang')
  },
)

/** Lets clients give up at `a` for some seconds, in which it answers nothing. */
function overfill(service: Service, seconds: number, kind: object = { overloads: 20 }): Service {
  service.inUse.set('a', 180)
  for (let second = 0; second < seconds && service.replaced.length === 0; second++) {
    service.sick.add('a', { ...NONE, failed: 20, ...kind }, service.nowMs)
    failing('a', service).pass(1_000)
  }
  return service
}

t.test(
  'K11 an overfilled instance rests until it has worked its requests off, and its late answers clear it',
  async t => {
    const service = overfill(new Service(), 9)
    t.strictSame([service.replacedIds, service.sick.treatmentOf('a')], ['', 'rest'])
    service.sick.add('a', { ...NONE, otherAnswers: 180 }, service.nowMs)
    t.strictSame([failing('', service).pass(MINUTE).replacedIds, service.sick.key], ['', ''])
  },
)

t.test('K11 an instance that drops the connections of clients who leave is tested only after 10 s', async t => {
  for (const isCured of [true, false]) {
    const service = new Service()
    service.sick.add('a', { ...NONE, failed: 90, overloads: 90 }, 0)
    t.equal(failing('a', service).pass(9_900).served.get('a'), 1)
    t.equal(failing(isCured ? '' : 'a', service).pass(5_000).replacedIds, isCured ? '' : 'a')
  }
})

t.test('K11 a hang of less than 10 s brings no test, whose requests would wait behind it', async t => {
  const service = new Service()
  service.hangs.set('a', { requests: 180, sinceMs: 0, isOvertaken: false })
  t.strictSame([service.pass(9_900).sick.treatmentOf('a'), service.pass(200).sick.treatmentOf('a')], ['rest', 'test'])
})

t.test('K11 the requests that it has do not excuse quick errors, or a minute without a good answer', async t => {
  t.equal(overfill(new Service(), 9, {}).replacedIds, 'a')
  t.strictSame([overfill(new Service(), 59).replacedIds, overfill(new Service(), 70).replacedIds], ['', 'a'])
})

t.test("K11 an instance that a test overfills is well if it answers a sibling's share", async t => {
  for (const [overloads, replacedIds] of [
    [90, ''],
    [0, 'a'],
  ] as const) {
    const service = failing('a', new Service('abcdefghijk')).pass(1_400)
    t.equal(service.sick.treatmentOf('a'), 'test')
    service.sick.add('a', { ...NONE, answered: 10, failed: 90, overloads }, service.nowMs)
    t.equal(failing('', service).pass(5_000).replacedIds, replacedIds)
  }
})
