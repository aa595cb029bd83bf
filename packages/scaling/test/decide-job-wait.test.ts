import t from 'tap'
import { decideJobWait, type JobWaitInput } from '../src/decide-job-wait.ts'
import type { BusyAnswer } from '../src/decide-stay.ts'

const IDLE: JobWaitInput = {
  call: undefined,
  areCallsKnown: true,
  busy: undefined,
  wasBusy: false,
  patienceMs: 1,
  nowMs: 10_000,
}
const CALL = { call: 'POST /job' }

function answered(result: number | 'refused' | 'timeout' | undefined, atMs = 9_000): Partial<JobWaitInput> {
  const answer: BusyAnswer = typeof result === 'string' ? { kind: result } : { kind: 'response', status: result ?? 0 }
  const check = { path: '/busy?key=secret', maxSecs: 60 }
  return { busy: { check, sinceMs: 0, last: result === undefined ? undefined : { answer, atMs } } }
}

const CASES: readonly (readonly [title: string, input: Partial<JobWaitInput>, expected: string | undefined])[] = [
  ['JW1 an instance without a job drains', {}, undefined],
  ['JW1 an instance that answers 200 drains', answered(200), undefined],
  ['JW1 an instance that refuses connections drains', { ...answered('refused'), wasBusy: true }, undefined],
  ['JW2 a scheduled call is awaited', CALL, 'call'],
  ['JW2 a call is awaited although the busy check says 200', { ...CALL, ...answered(200) }, 'call'],
  ['JW2 a new leader waits for the reports of calls', { areCallsKnown: false }, 'unknown'],
  ['JW3 the instance is asked first', answered(undefined), 'unknown, asks'],
  ['JW3 a busy instance is awaited', answered(409), 'busy'],
  ['JW3 it is asked again after 5 s', answered(503, 5_000), 'busy, asks'],
  ['JW3 the busy check is named before a call', { ...CALL, ...answered(409) }, 'busy'],
  ['JW4 a failing check is no job', { ...answered(500), wasBusy: true }, undefined],
  ['JW4 silence is no job', answered('timeout'), undefined],
  ['JW4 silence continues a job', { ...answered('timeout'), wasBusy: true }, 'busy'],
  ['JW5 the limit of the check ends the wait', { ...answered(409, 59_000), nowMs: 60_000 }, undefined],
  ['JW5 a call outlasts that limit', { ...CALL, ...answered(409, 59_000), nowMs: 60_000 }, 'call'],
  ['JW6 waiting requests end the wait', { ...CALL, ...answered(409), patienceMs: 0 }, undefined],
]

for (const [title, input, expected] of CASES)
  t.test(title, async t => {
    const wait = decideJobWait({ ...IDLE, ...input })
    t.equal(wait && `${wait.kind}${wait.asks ? ', asks' : ''}`, expected)
  })

t.test('the name of a job leaves out the query, which may hold a password', async t => {
  t.match(decideJobWait({ ...IDLE, ...answered(409) }), {
    name: 'the job that GET /busy reports, for at most 60 s (busy-check)',
  })
})
