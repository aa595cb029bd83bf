import type { OutputPage, OutputQuery } from '@waiter/schedulers'
import t from 'tap'
import { mergeOutput } from '../../src/scheduler/merge-output.ts'

const QUERY: OutputQuery = {
  serviceIds: ['s'],
  instance: '',
  sinceMs: 0,
  untilMs: 99,
  after: null,
  linesMax: 3,
  charsMax: 1_000,
}

function page(source: string, times: readonly number[]): OutputPage {
  const common = { serviceId: 's', instanceId: 's.1', stream: 'stdout', text: 'x' } as const
  const chunks = times.map((timeMs, index) => ({ ...common, timeMs, position: index + 1 }))
  return { source, chunks, end: times.length, isCut: false }
}

const PAGES = [page('a', [10, 30, 50]), page('b', [20, 40]), page('empty', [])]

t.test('merges the newest lines of all hosts in time order', async t => {
  const { chunks, positions } = mergeOutput(PAGES, QUERY)
  t.strictSame(
    chunks.map(({ timeMs }) => timeMs),
    [30, 40, 50],
  )
  t.strictSame(Object.fromEntries(positions), { a: 3, b: 2 })
})

t.test('a reader resumes at its last position, also for a host that did not respond', async t => {
  const merged = mergeOutput([...PAGES, { warning: 'c is unreachable' }], { ...QUERY, after: { c: 7 } })
  t.strictSame(
    merged.chunks.map(({ timeMs }) => timeMs),
    [10, 20, 30],
  )
  t.strictSame(Object.fromEntries(merged.positions), { a: 2, b: 1, c: 7 })
  t.match(merged, { isCut: true, warnings: ['c is unreachable'] })
})
