import { explainStart, type InstanceFacts } from '@waiter/scaling'
import type { HealthCheckFinding, ServiceDescription, Symptom } from '@waiter/services'
import t from 'tap'
import { tellingLineOf } from '../src/last-output.ts'
import { define, facts } from './instance-facts.ts'

const GIVEN_UP = 'never-passed-health-checks'
const CONNECTED = [GIVEN_UP, 'has-connected']

function check(more: Partial<HealthCheckFinding>): HealthCheckFinding {
  return { path: '/status', port: 10_169, status: null, problem: null, ...more }
}

interface Row {
  readonly story: string
  readonly flags?: readonly string[]
  readonly instance?: Partial<InstanceFacts>
  readonly service?: ServiceDescription
  readonly text: string
  readonly advice: RegExp
  readonly symptom?: Symptom
  readonly isCertain: boolean
}

const ROWS: readonly Row[] = [
  {
    story: 'a program is missing in a release',
    instance: { exitCode: 127 },
    service: { release: `sha256:${'0'.repeat(64)}` },
    text: 'The shell did not find the command (exit code 127).',
    advice: /must be in the release/,
    isCertain: true,
  },
  {
    story: 'killed for memory, with the numbers',
    instance: { exitCode: 137, findings: { memory: { usedMb: 511.6, limitMb: 384 } } },
    text: 'It was killed for memory: 512 of 384 MiB.',
    advice: /Raise mem/,
    isCertain: true,
  },
  {
    story: 'killed for memory by a host that does not tell the numbers',
    flags: ['memory-limit-exceeded'],
    text: 'It was killed for memory: it used more than mem (384 MiB).',
    advice: /Raise mem/,
    isCertain: true,
  },
  {
    story: 'its server went to the background',
    instance: { exitCode: 0, findings: { isInBackground: true } },
    text: 'The command exited with code 0 because its server went to the background.',
    advice: /foreground: remove --daemon.*nginx: daemon off;/,
    isCertain: true,
  },
  {
    story: 'an image listens on a port of its own',
    flags: [GIVEN_UP],
    instance: { host: '10.0.0.7', exitCode: null, findings: { check: check({ port: 8080, problem: 'refused' }) } },
    service: { image: 'nginx' },
    text: 'The service was still starting when its grace period ended: nothing listened on 10.0.0.7, port 8080 ($PORT0).',
    advice: /env.PORT chooses another port/,
    symptom: 'closed-port',
    isCertain: false,
  },
  {
    story: 'ended with code 0',
    instance: { exitCode: 0 },
    text: 'The command exited with code 0 instead of serving.',
    advice: /stdin is empty/,
    isCertain: true,
  },
  {
    story: 'is not there',
    instance: { exitCode: 127, stderrTail: 'sh: serve: not found' },
    text: 'The shell did not find the command (exit code 127).',
    advice: /names and paths/,
    isCertain: true,
  },
  {
    story: 'is not executable',
    instance: { exitCode: 126 },
    text: 'The shell may not execute the command (exit code 126).',
    advice: /chmod/,
    isCertain: true,
  },
  {
    story: 'ended at once and said why',
    instance: { exitCode: 1, stderrTail: 'no config' },
    text: 'The command exited with code 1.',
    advice: /Read what it wrote.*begin cmd with cd DIR/,
    isCertain: true,
  },
  {
    story: 'ended at once and said why on stdout',
    instance: { exitCode: 1, findings: { stdoutTail: 'no config' } },
    text: 'The command exited with code 1.',
    advice: /Read what it wrote/,
    isCertain: true,
  },
  {
    story: 'ended at once without a word',
    instance: { exitCode: 1 },
    text: 'The command exited with code 1.',
    advice: /by hand/,
    isCertain: false,
  },
  {
    story: 'ended because something else was not there yet',
    instance: { exitCode: 1, stderrTail: 'connect ECONNREFUSED 127.0.0.1:5432' },
    text: 'The command exited with code 1.',
    advice: /Read what it wrote/,
    isCertain: false,
  },
  {
    story: 'ended later',
    instance: { exitCode: 1, startedAtMs: 0, endedAtMs: 7_000, stderrTail: 'lost the database' },
    text: 'The command exited with code 1 after 7 seconds.',
    advice: /Read what it wrote/,
    isCertain: false,
  },
  {
    story: 'crashes',
    instance: { message: 'Killed by signal SIGSEGV', endCause: { kind: 'signal', signal: 'SIGSEGV' } },
    text: 'The command was killed by signal SIGSEGV.',
    advice: /crashed: read what it wrote/,
    isCertain: false,
  },
  {
    story: 'crashes below a shell',
    instance: { message: 'Exited with code 134', exitCode: 134 },
    text: 'The command was killed by signal SIGABRT.',
    advice: /crashed/,
    isCertain: false,
  },
  {
    story: 'is terminated by somebody else',
    instance: { message: 'Killed by signal SIGTERM', endCause: { kind: 'signal', signal: 'SIGTERM' } },
    text: 'The command was killed by signal SIGTERM.',
    advice: /Waiter did not send SIGTERM/,
    isCertain: false,
  },
  {
    story: 'is killed by somebody else',
    instance: { message: 'Killed by signal SIGKILL', endCause: { kind: 'signal', signal: 'SIGKILL' } },
    text: 'The command was killed by signal SIGKILL.',
    advice: /out of memory: see its kernel log/,
    isCertain: false,
  },
  {
    story: 'wants a port that another instance has',
    instance: { exitCode: 1, stderrTail: 'Error: listen EADDRINUSE: address already in use 127.0.0.1:9464' },
    text: 'The command exited with code 1 because a port was in use already (EADDRINUSE).',
    advice: /share the ports.*\$PORT1/,
    symptom: 'closed-port',
    isCertain: false,
  },
  {
    story: 'listens elsewhere',
    flags: [GIVEN_UP],
    instance: { exitCode: 0, findings: { check: check({ problem: 'refused' }), otherPorts: [3000, 9229] } },
    text: 'The process listens on ports 3000 and 9229, not on $PORT0 (10169).',
    advice: /variable PORT0\. PORT has the same value/,
    symptom: 'other-port',
    isCertain: true,
  },
  {
    story: 'is a container that listens elsewhere',
    flags: [GIVEN_UP],
    instance: { findings: { container: { port: 8080 }, otherPorts: [80] } },
    text: 'The container listens on port 80, not on $PORT0 (8080).',
    advice: /^Set env\.PORT to 80,/,
    symptom: 'other-port',
    isCertain: true,
  },
  {
    story: 'is a container that listens on loopback',
    flags: [GIVEN_UP],
    instance: { findings: { container: { port: 8080, isLoopbackOnly: true } } },
    text: 'The container listens on port 8080 of its own loopback address, which nothing outside it can reach.',
    advice: /listen on 0\.0\.0\.0/,
    symptom: 'closed-port',
    isCertain: true,
  },
  {
    story: 'is a container that does not listen',
    flags: [GIVEN_UP],
    instance: { host: '172.18.0.9', findings: { container: { port: 8080 } } },
    service: { image: 'shop' },
    text: 'The service was still starting when its grace period ended: nothing listened on $PORT0 (8080).',
    advice: /listen on 0\.0\.0\.0, port 8080\. In a container, env\.PORT/,
    symptom: 'closed-port',
    isCertain: false,
  },
  {
    story: 'listens elsewhere, but for its health check',
    flags: [GIVEN_UP],
    instance: { findings: { otherPorts: [8081] } },
    service: { ports: 2, 'health-check-port-index': 1 },
    text: 'The process listens on port 8081, not on $PORT1 (10170).',
    advice: /variable PORT1/,
    symptom: 'other-port',
    isCertain: true,
  },
  {
    story: 'has a page that answers 404 on $PORT1, and does not listen on $PORT0',
    flags: [GIVEN_UP],
    instance: { findings: { check: check({ problem: 'refused' }) } },
    service: { ports: 2, 'health-check-port-index': 1 },
    text: 'The service was still starting when its grace period ended: nothing listened on $PORT0 (10169).',
    advice: /listen on the port in PORT0/,
    symptom: 'closed-port',
    isCertain: false,
  },
  {
    story: 'has a page that passes on $PORT1, and does not listen on $PORT0',
    flags: CONNECTED,
    instance: { findings: { check: check({ problem: 'refused' }), otherPorts: [9100] } },
    service: { ports: 2, 'health-check-port-index': 1 },
    text: 'The health page answers, but nothing listens on $PORT0 (10169).',
    advice: /listen on the port in PORT0/,
    symptom: 'closed-port',
    isCertain: false,
  },
  {
    story: 'was too slow, or does not listen at all',
    flags: [GIVEN_UP],
    service: { 'grace-period-secs': 45 },
    text: 'The service was still starting when its grace period ended: nothing listened on $PORT0 (10169).',
    advice: /raise grace-period-secs \(45\) to 600\. Otherwise make it listen on the port in PORT0\./,
    symptom: 'closed-port',
    isCertain: false,
  },
  {
    story: 'does not listen where other hosts could reach it',
    flags: [GIVEN_UP],
    instance: { host: '10.9.0.1' },
    text: 'The service was still starting when its grace period ended: nothing listened on 10.9.0.1, port 10169 ($PORT0).',
    advice: /at the address in HOST, or at all addresses/,
    symptom: 'closed-port',
    isCertain: false,
  },
  {
    story: 'has no page for the default check',
    flags: CONNECTED,
    instance: { findings: { check: check({ status: 404 }) } },
    text: 'GET /status on port 10169 answered 404; /status is the default of health-check-url.',
    advice: /Set health-check-url to a path/,
    symptom: 'no-health-page',
    isCertain: true,
  },
  {
    story: 'has no page for its own check, on a host that tells the status only',
    flags: CONNECTED,
    instance: { healthCheckStatus: 404 },
    service: { 'health-check-url': '/healthz' },
    text: 'GET /healthz on port 10169 answered 404.',
    advice: /Set health-check-url to a path/,
    symptom: 'client-error',
    isCertain: true,
  },
  {
    story: 'does not know the host of the check',
    flags: CONNECTED,
    instance: { findings: { check: check({ status: 400 }) } },
    text: 'GET /status on port 10169 answered 400; /status is the default of health-check-url.',
    advice: /Set health-check-url to a path.*set health-check-host/,
    symptom: 'bad-request',
    isCertain: true,
  },
  {
    story: 'is a gRPC server that does not serve',
    flags: CONNECTED,
    instance: { findings: { check: check({ path: '/grpc.health.v1.Health/Check', status: 503 }) } },
    text: 'The health service of gRPC on port 10169 answered NOT_SERVING.',
    advice: /raise grace-period-secs \(30\).*health-check-grpc/,
    isCertain: false,
  },
  {
    story: 'was not ready',
    flags: CONNECTED,
    instance: { findings: { check: check({ status: 503 }) } },
    service: { 'health-check-url': '/status' },
    text: 'GET /status on port 10169 answered 503.',
    advice: /raise grace-period-secs \(30\) to 600\./,
    isCertain: false,
  },
  {
    story: 'hangs',
    flags: [...CONNECTED, 'timeout-exception'],
    text: 'GET /status on port 10169 was not answered in time.',
    advice: /answer faster/,
    isCertain: false,
  },
  {
    story: 'listens while it still loads',
    flags: ['has-connected', 'timeout-exception'],
    instance: { endedAtMs: null },
    text: 'GET /status on port 10169 was not answered in time.',
    advice: /^That is usual/,
    isCertain: false,
  },
  {
    story: 'hangs up',
    flags: CONNECTED,
    text: 'GET /status on port 10169 got no answer: the service closed the connection.',
    advice: /backend-proto \(http\)/,
    isCertain: false,
  },
  {
    story: 'speaks no TLS',
    flags: [...CONNECTED, 'ssl-exception'],
    text: 'GET /status on port 10169 failed: TLS did not work.',
    advice: /certificate/,
    isCertain: false,
  },
  {
    story: 'stopped listening',
    flags: CONNECTED,
    instance: { findings: { check: check({ problem: 'refused' }) } },
    text: 'The service stopped listening on port 10169.',
    advice: /Read what it wrote/,
    symptom: 'closed-port',
    isCertain: false,
  },
  {
    story: 'is starting',
    instance: { endedAtMs: null },
    text: 'Nothing listens on $PORT0 (10169) yet.',
    advice: /^$/,
    symptom: 'closed-port',
    isCertain: false,
  },
]

for (const { story, flags = [], instance, service, text, advice, symptom, isCertain } of ROWS)
  t.test(`D12 D13 an instance that ${story}`, async t => {
    const cause = explainStart(facts(flags, instance), define(service))
    t.equal(cause?.text, text)
    t.match(cause?.advice, advice)
    t.equal(cause?.symptom, symptom)
    t.equal(cause?.isCertain, isCertain)
  })

t.test('D12 advises a new build if the Node of a release has changed', async t => {
  const stderrTail = 'was compiled against a different Node.js version using\nNODE_MODULE_VERSION 137.'
  const instance = facts([], { exitCode: 1, stderrTail })
  const release = `sha256:${'0a'.repeat(32)}`
  t.match(explainStart(instance, define({ release })), { text: /another version of Node/, advice: /--rebuild/ })
  t.notMatch(explainStart(instance, define()), { advice: /--rebuild/ })
})

t.test('D12 gives no explanation without evidence', async t => {
  t.equal(explainStart(facts([], { message: 'It went away' }), define()), undefined)
})

const NODE = `node:events:497
      throw er; // Unhandled 'error' event
      ^

Error: listen EADDRINUSE: address already in use 127.0.0.1:9464
    at Server.setupListenHandle [as _listen2] (node:net:1940:16)
Emitted 'error' event on Server instance at:
    at emitErrorNT (node:net:1919:8) {
  code: 'EADDRINUSE',
  port: 9464
}

Node.js v24.0.0
`
const PYTHON = `Traceback (most recent call last):
  File "app.py", line 1, in <module>
    import flask
ModuleNotFoundError: No module named 'flask'
`
for (const [language, stderrTail, line] of [
  ['Node', NODE, /^Error: listen EADDRINUSE/],
  ['Python', PYTHON, "ModuleNotFoundError: No module named 'flask'"],
  ['a program that only talks', 'hello\nbye\n', 'bye'],
] as const)
  t.test(`D10 the line that says most, of ${language}`, async t => {
    t.match(tellingLineOf(facts([], { stderrTail })), line)
  })

t.test('D10 stdout counts when stderr is empty', async t => {
  t.equal(tellingLineOf(facts([], { findings: { stdoutTail: 'Error: no licence\n' } })), 'Error: no licence')
  t.equal(tellingLineOf(facts([])), undefined)
})
