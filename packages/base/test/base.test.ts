import {
  AssertionFailed,
  assert,
  assertNever,
  createPrng,
  EventQueue,
  err,
  nearestWord,
  ok,
  WaiterError,
} from '@waiter/base'
import t from 'tap'

t.test('assert accepts a true condition and throws on a false one', async t => {
  t.doesNotThrow(() => assert(true, 'fine'))
  t.throws(() => assert(false, 'slots are never negative'), new AssertionFailed('slots are never negative'))
  t.throws(() => assertNever('surprise' as never), AssertionFailed)
})

t.test('equal seeds give equal runs, other seeds do not', async t => {
  const draw = (seed: number): number[] => {
    const prng = createPrng(seed)
    return Array.from({ length: 50 }, () => prng.below(1000))
  }
  t.strictSame(draw(7), draw(7))
  t.strictNotSame(draw(7), draw(8))
  t.ok(draw(7).every(value => value >= 0 && value < 1000))
})

t.test('a WaiterError keeps its user-visible fields separate from its cause', async t => {
  const cause = new Error('secret text')
  const error = new WaiterError('no leader', { code: 'WTR_NO_LEADER', status: 503, retryable: true, cause })
  t.match(error, { code: 'WTR_NO_LEADER', status: 503, retryable: true, cause })
  t.strictSame(error.details, {})
  t.notMatch(error.message, 'secret')
})

t.test('results are plain data', async t => {
  t.strictSame(ok(1), { ok: true, value: 1 })
  t.strictSame(err('no'), { ok: false, error: 'no' })
})

t.test('events are ordered by time, then by insertion', async t => {
  const queue = new EventQueue()
  const seen: number[] = []
  const times = [5, 3, 9, 3, 1, 7, 3, 0, 9]
  for (const [at, time] of times.entries()) queue.push(time, () => seen.push(time * 100 + at))
  for (let event = queue.pop(); event !== undefined; event = queue.pop()) event.run()
  t.strictSame(
    seen,
    times.map((time, at) => time * 100 + at).sort((a, b) => a - b),
  )
  t.equal(queue.size, 0)
})

t.test('nearestWord tolerates a few wrong letters, and differences in case and separators', async t => {
  const known = ['cmd', 'cpus', 'min-instances', 'max-instances', 'health-check-url', 'keep-warm-secs']
  const rows: [word: string, nearest: string | undefined][] = [
    ['cpu', 'cpus'],
    ['CPUS', 'cpus'],
    ['minInstances', 'min-instances'],
    ['healthcheck_url', 'health-check-url'],
    ['max-instnaces', 'max-instances'],
    ['keep-warm', 'keep-warm-secs'],
    ['xyz', undefined],
    ['colour', undefined],
    ['c'.repeat(65), undefined],
  ]
  for (const [word, nearest] of rows) t.equal(nearestWord(word, known), nearest, word)
})
