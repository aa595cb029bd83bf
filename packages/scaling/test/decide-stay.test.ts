import t from 'tap'
import { type BusyAnswer, type BusyFacts, type DecideStayInput, decideStay } from '../src/decide-stay.ts'

const NEVER = Number.POSITIVE_INFINITY
const sessions = { secs: 30, usedAtMs: 0, deadlineMs: NEVER }
const unasked: BusyFacts = {
  check: { path: '/busy?key=x', maxSecs: 100 },
  sinceMs: 0,
  deadlineMs: NEVER,
  last: undefined,
}
const answered = (answer: BusyAnswer): BusyFacts => ({ ...unasked, last: { answer, atMs: 0 } })
const busy = answered({ kind: 'response', status: 409 })

const rows: readonly (readonly [name: string, DecideStayInput, expected: readonly unknown[]])[] = [
  ['Y1 nothing keeps it', { nowMs: 0 }, ['stop', undefined]],
  ['Y2 the sessions are not idle yet', { sessions, nowMs: 1 }, ['time', 30_000, false]],
  ['Y2 the sessions are idle', { sessions, nowMs: 30_000 }, ['stop', undefined]],
  ['Y3 before the deadline', { sessions: { ...sessions, deadlineMs: 9 }, nowMs: 8 }, ['time', 9, false]],
  ['Y3 at the deadline', { sessions: { ...sessions, deadlineMs: 9 }, nowMs: 9 }, ['stop', undefined]],
  ['Y4 not asked while it has sessions', { sessions, busy: unasked, nowMs: 1 }, ['time', 30_000, false]],
  ['Y4 the first question', { busy: unasked, nowMs: 0 }, ['asking', 100_000, true]],
  ['Y4 the pause', { busy, nowMs: 4_999 }, ['busy', 5_000, false]],
  ['Y4 the next question', { busy, nowMs: 5_000 }, ['busy', 100_000, true]],
  [
    'Y6 the limit',
    { busy, nowMs: 100_000 },
    ['stop', 'The instance was still busy after 100 s, the limit of busy-check.'],
  ],
  ['Y6 before the deadline', { busy: { ...busy, deadlineMs: 7 }, nowMs: 6 }, ['busy', 7, false]],
  [
    'Y6 at the deadline',
    { busy: { ...busy, deadlineMs: 7 }, nowMs: 7 },
    ['stop', 'The instance was still busy when its drain timed out.'],
  ],
  ['Y6 no time to ask', { busy: { ...unasked, deadlineMs: 7 }, nowMs: 7 }, ['stop', undefined]],
]

t.test('the verdict names why and until when an instance stays', async t => {
  for (const [name, input, expected] of rows) {
    const it = decideStay(input)
    t.strictSame(it.kind === 'stop' ? [it.kind, it.remark] : [it.kind, it.untilMs, it.asks], expected, name)
  }
})

t.test('Y5 only 2xx and a closed port let an instance stop', async t => {
  const describe = (answer: BusyAnswer): string => {
    const verdict = decideStay({ busy: answered(answer), nowMs: 1 })
    return verdict.kind === 'stop' ? 'stop' : verdict.reason.replace(' It stays for at most 100 s (busy-check).', '')
  }
  t.strictSame(
    [200, 299, 302, 404, 409, 500, 503].map(status => describe({ kind: 'response', status })),
    [
      'stop',
      'stop',
      'The instance counts as busy, because it answers GET /busy with 302 instead of 2xx.',
      'The instance counts as busy, because it answers GET /busy with 404 instead of 2xx.',
      'The instance is busy: it answers GET /busy with 409.',
      'The instance counts as busy, because it answers GET /busy with 500 instead of 2xx.',
      'The instance is busy: it answers GET /busy with 503.',
    ],
  )
  t.equal(describe({ kind: 'refused' }), 'stop')
  for (const kind of ['timeout', 'hangup', 'tls-error', 'not-tried'] as const)
    t.equal(describe({ kind }), 'The instance counts as busy, because it does not answer GET /busy.', kind)
})
