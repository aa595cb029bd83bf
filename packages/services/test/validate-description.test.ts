import { createServicesConfig, PARAMETERS } from '@waiter/services'
import * as fc from 'fast-check'
import t from 'tap'
import { validateDescription } from '../src/description/validate-description.ts'
import { complete, config } from './fixtures.ts'

const problemsOf = (input: Record<string, unknown>, changes = {}): string[] => {
  const result = validateDescription(input, {
    config: createServicesConfig(changes),
    missingRequiredAllowed: false,
  })
  return result.ok ? [] : result.error.friendlyMessage.split('\n')
}

t.test('P2 reports all problems at once, one per line', async t => {
  const lines = problemsOf({ ...complete, cpus: 'many', mem: -1, ports: 99, 'distribution-scheme': 'best' })
  t.strictSame(lines, [
    'cpus must be a positive number.',
    'distribution-scheme must be one of balanced, simple.',
    'mem must be a positive number.',
    'ports must be an integer between 1 and 10 (inclusive).',
  ])
})

t.test('P3 reports missing required parameters', async t => {
  const names = ['cmd', 'cpus', 'mem', 'run-as-user', 'version']
  const lines = problemsOf({})
  t.strictSame(
    lines.map(line => line.split(' ')[0]),
    names,
  )
  t.match(lines[0], 'cmd must be a non-empty string. It is required, but missing.')
  t.ok(validateDescription({}, { config, missingRequiredAllowed: true }).ok, 'a token may be partial')
  const { cmd, ...rest } = complete
  t.strictSame(problemsOf({ ...rest, image: 'nginx' }), [], 'an image has a command of its own')
  t.strictSame(
    problemsOf({ ...rest, profile: 'web' }, { profiles: { web: { defaults: { cmd } } } }),
    [],
    'a profile supplies',
  )
})

t.test('P4 ignores keys that are not parameters', async t => {
  const hostile = JSON.parse('{"__proto__":{"cmd":"evil","cpus":99},"constructor":1,"toString":"x","extra":{}}')
  const result = validateDescription({ ...hostile, ...complete }, { config, missingRequiredAllowed: false })
  t.strictSame(result, { ok: true, value: complete })
  t.notOk(validateDescription(hostile, { config, missingRequiredAllowed: false }).ok, 'inherited values do not count')
  t.equal(({} as Record<string, unknown>).cmd, undefined)
  const profile = validateDescription(
    { ...complete, profile: 'constructor' },
    { config, missingRequiredAllowed: false },
  )
  t.notOk(profile.ok, 'an inherited name is no profile')
})

t.test('P5 reserved variables are named', async t => {
  const lines = problemsOf({
    ...complete,
    env: { USER: 'x', PORT0: '1', PORT: '80', HOME: '/', MESOS_X: 'x', WAITER_TOKEN: 'x', OK: 'x' },
  })
  t.equal(lines.length, 1)
  t.match(lines[0], 'The following environment variable keys are reserved: MESOS_X, PORT0, USER, WAITER_TOKEN.')
  t.match(problemsOf({ ...complete, 'allowed-params': ['USER'] })[0], /^allowed-params is invalid\. .*reserved: USER\./)
})

t.test('P6 reports exceeded cluster limits in one sentence', async t => {
  t.strictSame(problemsOf({ ...complete, cmd: 'x'.repeat(1201), cpus: 50 }), [
    'The following fields exceed their allowed limits: cpus is 50 but the max allowed is 32, cmd must be at most 1200 characters',
  ])
  t.strictSame(problemsOf({ ...complete, cpus: 50 }, { constraints: {} }), [], 'another deployment may allow it')
})

t.test('P7 rejects parameters that contradict each other', async t => {
  const rows: [string, Record<string, unknown>, string][] = [
    [
      'more at least than at most',
      { 'min-instances': 3, 'max-instances': 2 },
      'min-instances (3) must be less than or equal to max-instances (2)',
    ],
    [
      'more at least than the default maximum',
      { 'min-instances': 501 },
      'min-instances (501) must be less than or equal to max-instances (500)',
    ],
    [
      'a port that is not there',
      { 'health-check-port-index': 1 },
      'The health check port index (1) must be smaller than ports (1)',
    ],
    [
      'a liveness port that is not there',
      { 'liveness-check-port-index': 2, ports: 2 },
      'The liveness check port index (2) must be smaller than ports (2)',
    ],
    [
      'another protocol on the same port',
      { 'backend-proto': 'h2c', 'health-check-proto': 'http' },
      'The backend-proto (h2c) and health check proto (http) must match when health-check-port-index is zero',
    ],
    [
      'another liveness protocol on the same port',
      { 'liveness-check-proto': 'https' },
      'The backend-proto (http) and liveness check proto (https) must match when liveness-check-port-index is zero',
    ],
    [
      'authenticated checks without authentication',
      { authentication: 'disabled', 'health-check-authentication': 'standard' },
      'The health check authentication (standard) cannot be enabled when authentication (disabled) is disabled',
    ],
    [
      "somebody else's namespace",
      { namespace: 'bob' },
      'Service namespace must either be omitted or match the run-as-user.',
    ],
    [
      'a namespace for anybody',
      { namespace: 'bob', 'run-as-user': '*' },
      'Cannot use run-as-requester with a specific namespace',
    ],
  ]
  for (const [title, input, message] of rows) t.strictSame(problemsOf({ ...complete, ...input }), [message], title)
  t.strictSame(
    problemsOf({ ...complete, namespace: 'bob' }, { hasSharedNamespaces: true }),
    [],
    'the scheduler judges it',
  )
  const fine = { 'backend-proto': 'h2c', 'health-check-proto': 'http', 'health-check-port-index': 1, ports: 2 }
  t.strictSame(problemsOf({ ...complete, ...fine }), [], 'a separate health port may speak another protocol')
  t.strictSame(problemsOf({ ...complete, 'max-instances': 1 }, {}), [], 'a low maximum lowers the default minimum')
})

t.test('P8 the error for an unknown profile lists the known ones', async t => {
  const profiles = { web: { defaults: {} }, batch: { defaults: {} } }
  t.strictSame(problemsOf({ ...complete, profile: 'x' }, { profiles }), [
    'Unsupported profile: x, supported profile(s) are batch, web',
  ])
})

t.test('P9 validation is idempotent and normalises sets and maps', async t => {
  const input = { ...complete, 'allowed-params': ['B', 'A', 'B'], env: { Z: '1', A: '2' } }
  const options = { config, missingRequiredAllowed: false }
  const once = validateDescription(input, options)
  if (!once.ok) throw new Error(once.error.friendlyMessage)
  t.strictSame(once.value['allowed-params'], ['A', 'B'])
  t.strictSame(Object.keys(once.value.env!), ['A', 'Z'])
  t.strictSame(validateDescription({ ...once.value }, options), once)
})

t.test('P4 validation never throws, whatever the JSON', async t => {
  const names = fc.constantFrom(...PARAMETERS.map(rule => rule.name as string), '__proto__', 'constructor', 'x')
  await t.resolves(
    fc.assert(
      fc.property(fc.array(fc.tuple(names, fc.jsonValue())), entries => {
        const input: Record<string, unknown> = Object.fromEntries(entries)
        const result = validateDescription(input, { config, missingRequiredAllowed: true })
        if (result.ok) return Object.getPrototypeOf(result.value) === Object.prototype
        return result.error.problems.length > 0 && result.error.friendlyMessage.length < 20_000
      }),
      { seed: 21, numRuns: 1000 },
    ),
    '1000 descriptions judged',
  )
})
