import { describeFailingStarts, describeProgress, describeRecentFailure } from '@waiter/scaling'
import t from 'tap'
import { limitFailingStarts } from '../src/limit-failing-starts.ts'
import { define, facts } from './instance-facts.ts'
import { SPEC } from './simulate.ts'

const definition = define()
const FOR_EVER = Number.POSITIVE_INFINITY
const running = (startedAtMs: number, status: number | null = null) =>
  facts(status === null ? [] : ['has-connected'], { startedAtMs, endedAtMs: null, healthCheckStatus: status })

t.test('D14 reports no progress during the first second of a start', async t => {
  const starting = [running(5_000), running(4_000)]
  t.match(describeProgress({ definition, failed: [], starting, nowMs: 4_999 }), { text: null, untilMs: 5_000 })
  t.match(describeProgress({ definition, failed: [], starting, nowMs: 5_000 }), {
    text: 'Nothing listens on $PORT0 (10169) yet.',
    untilMs: FOR_EVER,
  })
  t.match(describeProgress({ definition, failed: [], starting: [], nowMs: 5_000 }), { text: null, untilMs: FOR_EVER })
})

t.test('D14 reports the health check result with advice after a second', async t => {
  const { text } = describeProgress({ definition, failed: [], starting: [running(0, 404)], nowMs: 9_000 })
  t.match(text, /^GET \/status on port 10169 answered 404; .* Set health-check-url to /)
})

t.test('D14 reports a failure immediately, while the next start runs', async t => {
  const failed = [
    facts([], { exitCode: 1 }),
    facts([], { message: 'Killed by signal SIGSEGV', endCause: { kind: 'signal', signal: 'SIGSEGV' } }),
  ]
  const input = { definition, starting: [running(0)], nowMs: 0 }
  t.match(
    describeProgress({ ...input, failed }).text,
    /^A start has failed and is tried again\. The command was killed by signal SIGSEGV\. /,
  )
  t.match(
    describeProgress({ ...input, failed: failed.slice(0, 1) }).text,
    /tried again\. The command exited with code 1\./,
  )
})

t.test('L6 temporarily reports why further instances fail after two failed starts', async t => {
  const ended = { endedAtMs: 10_000, exitCode: 1, stderrTail: 'EADDRINUSE' }
  const failed = [facts([], ended), facts([], ended)]
  const news = describeFailingStarts({ definition, failed, nowMs: 10_000 })
  t.match(news.text, /^The command exited with code 1 because a port was in use/)
  t.equal(news.output, 'EADDRINUSE')
  t.equal(news.untilMs, 340_000, 'five minutes and the grace period')
  t.equal(describeFailingStarts({ definition, failed, nowMs: 340_000 }).text, null)
  t.equal(describeFailingStarts({ definition, failed: failed.slice(1), nowMs: 10_000 }).text, null, 'one may be chance')
})

t.test('D16 reports the failure of a serving instance for five minutes', async t => {
  const memory = facts([], { endedAtMs: 10_000, findings: { memory: { usedMb: 512, limitMb: 384 } } })
  const crash = facts([], { endedAtMs: 9_000, exitCode: 1, message: 'Exited with code 1' })
  const news = describeRecentFailure({ definition, failed: [crash, memory], nowMs: 10_000 })
  t.match(news.text, /^An instance was killed for memory: 512 of 384 MiB\. Raise mem/)
  t.equal(news.untilMs, 310_000)
  const twice = { definition, failed: [{ ...memory, endedAtMs: 5_000 }, memory] }
  const repeated = describeRecentFailure({ ...twice, nowMs: 10_000 })
  t.match(repeated.text, /MiB\. That has happened at least 2 times.* leak/)
  t.equal(repeated.untilMs, 305_000)
  t.equal(describeRecentFailure({ ...twice, nowMs: 305_000 }).text, news.text)
  t.equal(describeRecentFailure({ definition, failed: [memory], nowMs: 310_000 }).text, null)
  t.equal(describeRecentFailure({ definition, failed: [], nowMs: 0 }).text, null)
  const { text } = describeRecentFailure({ definition, failed: [crash], nowMs: 10_000 })
  t.equal(text, 'An instance has failed: Exited with code 1.')
  const check = { path: '/status', port: 1, status: null, problem: 'timeout' } as const
  const silent = facts([], {
    endedAtMs: 9_000,
    message: 'Failed 5 health checks in a row',
    endCause: { kind: 'health-checks' },
    findings: { check },
  })
  t.match(describeRecentFailure({ definition, failed: [silent], nowMs: 10_000 }).text, /set socket-timeout-ms/)
})

for (const [outstanding, healthy, minInstances, most] of [
  [26, 1, 1, 2],
  [1, 1, 1, 1],
  [0, 1, 1, 1],
  [0, 1, 3, 3],
  [9_999, 500, 1, 500],
] as const)
  t.test(`L6 ${outstanding} requests, ${healthy} healthy, at least ${minInstances}: at most ${most}`, async t => {
    t.equal(limitFailingStarts({ ...SPEC, minInstances }, { healthy, outstanding }).maxInstances, most)
  })
