import { decideDeploymentError, type InstanceFacts } from '@waiter/scaling'
import t from 'tap'
import type { DecideDeploymentErrorInput } from '../src/deployment-error.ts'
import { define, facts } from './instance-facts.ts'

function errorOf(failed: readonly InstanceFacts[], more: Partial<DecideDeploymentErrorInput> = {}) {
  return decideDeploymentError({
    definition: define(),
    healthy: 0,
    hasServed: false,
    failed,
    unhealthy: [],
    config: { minFailedInstances: 2, minHosts: 1 },
    ...more,
  })
}
const RESPONDED = ['has-connected', 'has-responded', 'never-passed-health-checks']

for (const [sentence, failed, code, message] of [
  [
    'D1 all over the memory limit',
    [facts(['memory-limit-exceeded'], { exitCode: 1 }), facts(['memory-limit-exceeded'], { exitCode: 1 })],
    'not-enough-memory',
    'Not enough memory allocated',
  ],
  [
    'D2 all with the same exit code',
    [facts([], { exitCode: 127 }), facts([], { exitCode: 127 })],
    'bad-startup-command',
    'Invalid startup command',
  ],
  [
    'D2 exit code 0 is an exit code',
    [facts([], { exitCode: 0 }), facts([], { exitCode: 0 })],
    'bad-startup-command',
    'Invalid startup command',
  ],
  [
    'D2 all by signals',
    [
      facts([], { exitCode: 134 }),
      facts(['has-connected'], {
        message: 'Killed by signal SIGSEGV',
        endCause: { kind: 'signal', signal: 'SIGSEGV' },
      }),
    ],
    'bad-startup-command',
    'Invalid startup command (SIGSEGV)',
  ],
  [
    'D2 a signal as an exit code keeps the plain message',
    [facts([], { exitCode: 139 }), facts([], { exitCode: 139 })],
    'bad-startup-command',
    'Invalid startup command',
  ],
  [
    'D4 the platform has ended them',
    [facts([], { message: 'Mesos reports TASK_GONE' }), facts([], { message: 'Mesos reports TASK_DROPPED' })],
    'launch-failed',
    'The instance ended before it was healthy',
  ],
  [
    'D3 all with TLS trouble',
    [facts(['ssl-exception']), facts(['ssl-exception'])],
    'tls-error',
    'TLS error during health checks',
  ],
  [
    'D4 different exit codes and nobody listened',
    [facts([], { exitCode: 1 }), facts([], { exitCode: 2 })],
    'cannot-connect',
    'Unable to connect to run health checks',
  ],
  [
    'D5 all connected, all timed out',
    [facts(['has-connected', 'timeout-exception']), facts(['has-connected', 'timeout-exception'])],
    'health-check-timed-out',
    'Health check timed out',
  ],
  [
    'D5 connected, and hung up',
    [facts(['has-connected', 'hangup-exception']), facts(['has-connected', 'timeout-exception'])],
    'bad-socket',
    'The connection was closed before the health check was answered',
  ],
  [
    'D6 responded, but never well',
    [facts(RESPONDED), facts(RESPONDED)],
    'invalid-health-check-response',
    'The health check never answered with a 2xx status',
  ],
  [
    'D6 one of them was well once: no verdict',
    [facts(RESPONDED), facts(['has-connected', 'has-responded'])],
    undefined,
    undefined,
  ],
  [
    'D4 an exit code after SIGTERM is no verdict on the command',
    [facts(['never-passed-health-checks'], { exitCode: 0 }), facts(['never-passed-health-checks'], { exitCode: 0 })],
    'cannot-connect',
    'Unable to connect to run health checks',
  ],
  ['D9 a single failure that may be chance is no evidence', [facts([], { exitCode: 3 })], undefined, undefined],
  [
    'D9 one is enough when every other start would end the same way',
    [facts([], { exitCode: 127 })],
    'bad-startup-command',
    'Invalid startup command',
  ],
  ['D9 no failure is no evidence', [], undefined, undefined],
] as const) {
  t.test(sentence, async t => {
    const error = errorOf(failed)
    t.equal(error?.code, code)
    t.equal(error?.message, message)
    if (error !== undefined) t.ok(error.advice.length > 10)
  })
}

t.test('D7 reports a health check that requires credentials before any instance has failed', async t => {
  const unhealthy = [facts([], { healthCheckStatus: 401 }), facts([], { healthCheckStatus: 200 })]
  t.equal(errorOf([], { unhealthy })?.code, 'health-check-requires-authentication')
  t.equal(errorOf([], { unhealthy: [...unhealthy].reverse() }), undefined)
})

t.test('D8 one healthy instance means no error, unless the scheduler itself has one', async t => {
  const failed = [facts([], { exitCode: 127 }), facts([], { exitCode: 127 })]
  t.equal(errorOf(failed, { healthy: 1 }), undefined)
  const schedulerError = {
    code: 'image-pull-failed',
    message: 'Cannot pull image x',
    advice: 'Check the name of the image.',
  }
  t.match(errorOf(failed, { healthy: 1, schedulerError }), { ...schedulerError, failedInstances: 2 })
})

t.test('D9 two failures on one host are enough, and that can be changed', async t => {
  const failed = [facts([], { exitCode: 1 }), facts([], { exitCode: 1 })]
  t.match(errorOf(failed), { code: 'bad-startup-command', failedInstances: 2, failedHosts: 1 })
  t.equal(errorOf(failed, { config: { minFailedInstances: 2, minHosts: 2 } }), undefined)
  t.equal(errorOf(failed, { config: { minFailedInstances: 3, minHosts: 1 } }), undefined)
})

t.test('D9 a single failure is not an error if the service has been healthy before', async t => {
  const failed = [facts([], { exitCode: 127 })]
  t.equal(errorOf(failed, { hasServed: true }), undefined)
  t.match(errorOf([...failed, facts([], { exitCode: 127 })], { hasServed: true }), { code: 'bad-startup-command' })
})

t.test('D9 waits for an instance that started together with a failed one and is still running', async t => {
  const ended = { exitCode: 1, startedAtMs: 5_000, endedAtMs: 5_100 }
  const failed = [facts([], ended), facts([], ended)]
  const running = (startedAtMs: number) => [facts([], { startedAtMs, endedAtMs: null })]
  t.equal(errorOf(failed, { unhealthy: running(5_020) }), undefined)
  t.match(errorOf(failed, { unhealthy: running(5_101) }), { code: 'bad-startup-command' }, 'a replacement')
  const slow = failed.map(instance => ({ ...instance, endedAtMs: 35_000 }))
  t.match(errorOf(slow, { unhealthy: running(30_000) }), { code: 'bad-startup-command' }, 'started much later')
})

t.test('D10 shows the newest failure with its last output', async t => {
  const lines = Array.from({ length: 30 }, (_, index) => `line ${index}`)
  const last = facts([], {
    exitCode: 3,
    message: 'Exited with code 3',
    stderrTail: `${lines.join('\n')}\n\n`,
    endedAtMs: 9e9,
  })
  const error = errorOf([facts([], { exitCode: 3 }), last, facts([], { exitCode: 3, stderrTail: 'older' })])
  t.match(error?.newestFailure, { instanceId: last.instanceId, exitCode: 3, message: 'Exited with code 3' })
  t.strictSame(error?.newestFailure?.stderrLines, lines.slice(10))
  const long = errorOf([
    facts([], { exitCode: 3 }),
    facts([], { exitCode: 3, endedAtMs: null, startedAtMs: 9e9, stderrTail: 'x'.repeat(5000) }),
  ])
  t.equal(long?.newestFailure?.stderrLines[0]?.length, 300)
  t.equal(errorOf([], { unhealthy: [facts([], { healthCheckStatus: 401 })] })?.newestFailure, null)
})

t.test('D10 the error includes the cause of the newest failure, and advice', async t => {
  const findings = { otherPorts: [3000], stdoutTail: 'started\n' }
  const error = errorOf([facts(['never-passed-health-checks'], { findings })])
  t.match(error, {
    message: 'Unable to connect to run health checks',
    cause: 'The process listens on port 3000, not on $PORT0 (10169).',
    advice: 'Make the service listen on the port in the environment variable PORT0.',
    newestFailure: { stdoutLines: ['started'] },
  })
  t.strictSame(error?.newestFailure?.stderrLines, [])
  const silent = errorOf([facts([]), facts([])])
  t.match(silent, { cause: null, advice: /PORT0/ }, 'nothing is made up')
  const unhealthy = [facts([], { healthCheckStatus: 401, endedAtMs: null })]
  t.match(errorOf([], { unhealthy })?.cause, 'GET /status on port 10169 answered 401')
})
