import { planBuild } from '@waiter/applications'
import { createServicesConfig, createSimpleEntitlements, findLanguage, type JsonObject } from '@waiter/services'
import t from 'tap'
import { complete, config, record, resolved } from '../../services/test/fixtures.ts'

const source = `sha256:${'0'.repeat(64)}`
const SHARED = record({ ...complete, editor: 'ed' })

function plan(requester: string, description: JsonObject, more: Record<string, unknown> = {}) {
  const context = { existing: undefined, countLiveTokens: () => 0, entitlements: createSimpleEntitlements(), config }
  return planBuild({ token: 'shop', source, command: 'make', description, ...more }, { ...context, requester, ...more })
}

t.test("a build gets the token's user, variables and memory", async t => {
  t.strictSame(plan('alice', { ...complete, env: { A: 'b' } }), {
    ok: true,
    value: { token: 'shop', owner: 'alice', user: 'alice', source, command: 'make', env: { A: 'b' }, memMb: 2048 },
  })
  t.match(plan('bob', { mem: 1, 'run-as-user': '*' }), { value: { owner: 'bob', user: 'bob' } })
  t.match(plan('ed', complete, { existing: SHARED }), { value: { owner: 'ed', user: 'alice' } })
})

const quotas = new Map([['*', { cpus: 8, memMb: 1024 }]])
const limited = { ...config, resourceLimits: { capacity: { cpus: 8, memMb: 8192 }, quotas } }
const on = (kind: 'kubernetes' | 'mesos') =>
  createServicesConfig({ platforms: ['other'], platformKinds: { other: kind }, defaultPlatform: 'other' })

t.test('a build gets enough memory to install dependencies, as far as its user may have it', async t => {
  const small = { ...config, resourceLimits: { quotas: new Map([['*', { cpus: 8, memMb: 600 }]]) } }
  const rows = [
    [{ mem: 512 }, {}, 2048],
    [{ mem: 3000 }, {}, 3000],
    [{ mem: 512 }, { mem: 100 }, 100],
    [{ mem: 512 }, { config: limited }, 1024],
    [{ mem: 512 }, { config: small }, 512],
    [{ mem: 512 }, { config: on('kubernetes') }, 1024],
  ] as const
  for (const [keys, more, memMb] of rows) t.has(plan('alice', { ...complete, ...keys }, more), { value: { memMb } })
})

t.test('a build in a pod gets the keys that place the pod, and none that name data', async t => {
  const keys = { 'node-selector': { disk: 'ssd' }, secrets: [{ name: 'db' }], 'run-as-user': '*' }
  const planned = plan('alice', { ...complete, ...keys }, { config: on('kubernetes') })
  const order = planned.ok && 'platform' in planned.value ? planned.value : undefined
  const { 'node-selector': selector, secrets, 'run-as-user': user } = order!.definition.effective
  t.strictSame([order?.platform, selector, secrets, user], ['other', { disk: 'ssd' }, undefined, 'alice'])
})

t.test('the programs that a script calls show its language', async t => {
  const cases = {
    'export PATH="$PWD/.venv/bin:$PATH"; exec gunicorn shop.wsgi': 'python',
    'npm ci && $(python3.12 -V >/dev/null 2>&1 && echo python3.12 || echo python3) -m venv .venv': 'python',
    'CGO_ENABLED=0 go build -o bin/server .': 'go',
    'sh mvnw -B package': 'java',
    [`exec "\${WAITER_NODE:-node}" .waiter/serve.mjs python`]: 'node',
    'node go.js --to python': 'node',
    './gradlew assemble': 'java',
    './jre/bin/java -jar app.jar': undefined,
    gopher: undefined,
  }
  for (const [script, language] of Object.entries(cases)) t.equal(findLanguage(script), language, script)
})

for (const [title, requester, description, more, status, message] of [
  ['as root', 'alice', { ...complete, 'run-as-user': 'root' }, {}, 403, /cannot run as user 'root'/],
  ['as another user', 'bob', complete, {}, 403, /cannot run as user 'alice'/],
  ['for another owner', 'bob', { mem: 1, owner: 'alice' }, {}, 403, /owner/],
  ["for another user's token", 'bob', { mem: 1 }, { existing: SHARED }, 403, /owned by alice/],
  ['as a user that an editor chose', 'ed', { mem: 1, 'run-as-user': 'ed' }, { existing: SHARED }, 403, /run-as-user/],
  ['with a reserved variable', 'alice', { mem: 1, env: { WAITER_SANDBOX: '/' } }, {}, 400, /WAITER_SANDBOX/],
  ['with more memory than a service may have', 'alice', complete, { mem: 1e9 }, 400, /mem/],
  ["beyond the user's quota", 'alice', complete, { mem: 2048, config: limited }, 400, /quota of alice/],
  ['without a memory limit', 'alice', {}, {}, 400, /Set mem/],
  ['for another platform', 'alice', complete, { config: on('mesos') }, 400, /cannot use a build/],
  ['for an invalid name', 'alice', complete, { token: 'a b' }, 400, /oken/],
] as const) {
  t.test(`a build is refused ${title}`, async t => {
    t.match(plan(requester, description, more), { ok: false, error: { status, message } })
  })
}

t.test('two tokens with the same release do not share a service', async t => {
  const same = record({ ...complete, release: source, 'service-mapping': 'legacy' })
  const [one, two] = ['one', 'two'].map(name =>
    resolved({ tokens: { [name]: same }, with: { 'x-waiter-token': name } }),
  )
  t.not(one?.serviceId, two?.serviceId)
})
