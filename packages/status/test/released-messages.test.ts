// The texts in this file are what releases 0.1.0 to 0.3.0 send. They must not follow a rewording of today's messages.
import t from 'tap'
import type { Settings } from '../src/diagnosis/facts.ts'
import {
  type ReleasedFault,
  recognizeObstacle,
  saysUnknownPath,
  symptomOf,
  withEndCause,
} from '../src/diagnosis/released-messages.ts'
import type { ServiceStatus } from '../src/reports/service-status.ts'
import { troublesOf } from '../src/reports/version-troubles.ts'

const QUOTA = 'The quota of bob is used up (scaling.quotas): the service gets 2 of 9 instances.'

/** Returns the first trouble of a status whose facts have crossed the wire. */
function troubleOf(facts: object) {
  const usual = { settings: { 'max-instances': 9 } as Settings, overridden: [], failures: {} }
  const figures = { healthy: 2, wanted: 2, running: 2, waiting: 0, recent: null }
  const status = { id: 'ID', state: 'running', ...figures, facts: { ...usual, ...facts } }
  return troublesOf(JSON.parse(JSON.stringify(status)) as ServiceStatus)[0]
}

t.test('the obstacles of a released leader keep their causes and remedies', async t => {
  // biome-ignore format: A table is easier to read with one row on each line.
  const rows: readonly (readonly [ReleasedFault, cause: string, remedy: RegExp])[] = [
    [{ text: QUOTA }, 'quota', /scaling.quotas/],
    [{ text: 'The cluster is full (scaling.capacity): the service gets 2 of 9 instances.' }, 'cluster-full', /scaling.capacity/],
    [{ text: 'The platform is full. Other services make room when their running requests have ended.' }, 'platform-full', /add machines/],
    [{ text: 'The data directory of shop is on the host h.1, which is unreachable, so no instance starts elsewhere. Bring that host back.' }, 'data-unavailable', /^Bring that host/],
    [{ kind: 'secrets-unavailable', text: 'These secrets of shop were encrypted with a cluster secret that this Waiter does not have: KEY. Add that cluster secret.', advice: 'List them.' }, 'secrets-unavailable', /^Add that/],
    [{ kind: 'unsupported', text: 'The service can never fit: it needs mem 9. Lower mem.' }, 'too-large', /^Lower mem\.$/],
    [{ text: 'Only 0 of 1 ports are free in 1-9: 9 are used by instances and 0 rest after use. Widen the port range or stop instances.', lacks: ['ports'] }, 'no-ports', /^Widen/],
    [{ text: 'Cannot reach the container engine at /a.sock: nothing listens on the socket. Start Docker or Podman.' }, 'engine-unreachable', /^Start Docker/],
    [{ text: 'The container engine at /a.sock has not answered yet.' }, 'engine-unreachable', /^An administrator must start/],
    [{ text: 'Platform east is unreachable: it refuses connections.' }, 'platform-unreachable', /scheduler-config/],
    [{ text: 'ErrImagePull: not found.' }, 'image-pull-failed', /name and tag/],
    [{ text: 'Unschedulable: 1 Insufficient memory.', lacks: ['mem'] }, 'platform-full', /^Lower mem, raise/],
    [{ text: 'Marathon finds no matching offer: UnfulfilledRole.' }, 'unschedulable', /^No machine suits/],
    [{ kind: 'pod-misconfigured', text: 'No such secret.', advice: 'Create it.' }, 'pod-misconfigured', /^Create it/],
    [{ text: 'Something else.' }, 'start-refused', /^Correct/],
  ]
  for (const [obstacle, cause, remedy] of rows) {
    const trouble = troubleOf({ obstacle })
    t.equal(trouble?.cause, cause, obstacle.text)
    t.match(trouble?.remedy, remedy)
  }
})

t.test('the words of a leader that sends causes are not read', async t => {
  const obstacle = { kind: 'start-refused', text: 'The service can never fit: it says so. Lower your hopes.' }
  t.equal(troubleOf({ obstacle })?.cause, 'too-large')
  t.equal(troubleOf({ obstacle, hasCauses: true })?.cause, 'start-refused')
})

t.test('the trouble of a released host takes the cause of the error that it repeats', async t => {
  const error = { code: 'image-pull-failed', message: 'There is no image shop.' }
  t.strictSame(recognizeObstacle('There is no image shop. Check its name.', error), {
    cause: 'image-pull-failed',
    message: 'There is no image shop.',
    advice: 'Check its name.',
  })
  t.strictSame(recognizeObstacle('The disk is full.', error), { cause: 'start-refused', message: 'The disk is full.' })
})

t.test('an instance that a released version has ended gets its cause', async t => {
  for (const [message, endCause] of [
    ['Exited with code 0', { kind: 'exit' }],
    ['Killed by signal SIGSEGV', { kind: 'signal', signal: 'SIGSEGV' }],
    ['Failed 1 health check in a row', { kind: 'health-checks' }],
    ['Exceeded grace period of 30 seconds', undefined],
    [null, undefined],
  ] as const)
    t.strictSame(withEndCause({ message }), { message, ...(endCause && { endCause }) })
  const typed = { message: 'Exited with code 0', endCause: { kind: 'health-checks' } } as const
  t.equal(withEndCause(typed), typed)
})

t.test('a deployment that a released router reports gets its symptom', async t => {
  for (const [reason, symptom] of [
    ['GET /status on port 10000 answered 400.', 'bad-request'],
    ['GET /status on port 10000 answered 404; /status is the default of health-check-url.', 'no-health-page'],
    ['GET /status on port 10000 answered 422; /status is the default of health-check-url.', 'client-error'],
    ['The process listens on port 3000, not on $PORT0 (10000).', 'other-port'],
    ['Nothing listens on $PORT0 (10000) yet.', 'closed-port'],
    ['The shell did not find the command (exit code 127).', null],
  ] as const) {
    t.equal(symptomOf({ reason }), symptom)
    t.equal(symptomOf({ reason, symptom: null }), null, 'a report with the field is not read')
  }
})

t.test('a released router says whether it lacks a path or an object', async t => {
  t.ok(saysUnknownPath('http://localhost:9091 answered 404: Not found'))
  t.notOk(saysUnknownPath("http://localhost:9091 answered 404: Couldn't find token shop"))
})
