import {
  computeServiceId,
  createServicesConfig,
  findUnknown,
  lacks,
  listNovelties,
  listUnsupported,
  PARAMETERS,
  PLATFORM_KINDS,
  schemaOfKeys,
  TOKEN_KEYS,
  validateServicesConfig,
  WAITER_RELEASES,
} from '@waiter/services'
import { Ajv2020 } from 'ajv/dist/2020.js'
import t from 'tap'
import manifest from '../package.json' with { type: 'json' }

const VALUES: readonly unknown[] = [
  ...[true, false, null, 0, 1, 7, 150, 0.5, -1, 1e9, '', 'abc', '/path', 'cookie', 'shell', `sha256:${'a'.repeat(64)}`],
  ...[
    [],
    ['a'],
    [{ name: 'a' }],
    [{ key: 'a' }],
    [{ path: '/a', methods: ['GET'], status: 204 }],
    [{ 'origin-regex': 'a' }],
  ],
  ...[
    [{ cron: '@daily', call: '/a' }],
    {},
    { a: 'b' },
    { path: '/a', 'max-secs': 9 },
    { message: 'a' },
    { percent: 5 },
    { id: 'a'.repeat(40), modified: false, release: 'a', subject: '' },
  ],
]

t.test('I1 a description with all parameters of 0.3.0 has the id that it had there', async t => {
  const released = PARAMETERS.filter(({ since }) => !lacks('0.3.0', since))
  const description = Object.fromEntries(released.map(({ name }) => [name, name]))
  t.equal(computeServiceId(description, 'w-'), 'w-name-d16a735298fc860e7c5e8ab7bf4d4caf')
})

t.test('P1 the check, schema and default of each key agree', async t => {
  const isAllowed = new Ajv2020({ strict: false }).compile(schemaOfKeys(TOKEN_KEYS))
  const problems = TOKEN_KEYS.flatMap(({ name, check, default: value }) => {
    const tried = [...VALUES, ...(check.schema.enum ?? []), check.schema.minimum ?? 0]
    const valid = tried.filter(one => check(one, name) === undefined)
    return [
      valid.length === 0 && `${name} accepts none of the values: add one`,
      valid.some(one => !isAllowed({ [name]: one })) && `the schema of ${name} refuses a valid value`,
      isAllowed({ [name]: [[]] }) && `the schema of ${name} accepts anything`,
      !check([[]], name)?.startsWith(name) && `the message of ${name} does not begin with its name`,
      value !== undefined && check(value, name),
    ].filter(Boolean)
  })
  t.strictSame(problems, [])
})

t.test('the release in development is the last of the list', async t => {
  t.equal(WAITER_RELEASES.at(-1), manifest.version)
})

t.test('a member lacks only what came after its own release', async t => {
  const lacked = (reported: string) => WAITER_RELEASES.slice(0, 4).filter(since => lacks(reported, since))
  t.strictSame(lacked('0.1.0'), ['0.3.0', '0.4.0'], '0.2.0 reports itself as 0.1.0')
  t.strictSame(lacked('0.3.0'), ['0.4.0'])
  t.strictSame(['0.4.0', '1.0.0', ''].flatMap(lacked), [])
  const members = ['0.4.0', '0.3.0'].map(release => ({ nodeId: `of-${release}`, release }))
  t.strictSame(findUnknown([{ since: '0.3.0' }, { since: '0.4.0' }] as const, members), [
    { since: '0.4.0', member: members[1] },
  ])
})

t.test('each release is refused the keys that it lacks, and no others', async t => {
  const body = Object.fromEntries(TOKEN_KEYS.map(({ name }) => [name, true]))
  const refused = (release: string) =>
    findUnknown(listNovelties(body, undefined), [{ nodeId: 'node-2', release }]).map(({ key }) => key)
  const after030 = refused('0.3.0')
  t.strictSame(
    after030,
    TOKEN_KEYS.filter(key => key.since > '0.3.0' && key.mayBeIgnored !== 'any').map(({ name }) => name),
  )
  t.strictSame(refused('0.6.0'), ['links', 'migrate-under-tags', 'version-host'])
  for (const release of ['0.1.0', '0.2.0'])
    t.strictSame(
      refused(release).filter(key => !after030.includes(key)),
      [
        ...['affinity', 'always-on', 'busy-check', 'data-directory', 'deploy-keys', 'hosts', 'keep-warm-secs'],
        ...['no-wake', 'release', 'schedule', 'session-idle-secs', 'single-instance', 'standby'],
      ],
    )
})

t.test('each kind of platform refuses the parameters that it lacks', async t => {
  const description = { gpus: 1, image: 'shop', secrets: [], 'single-instance': true, standby: true, namespace: '*' }
  t.strictSame(
    PLATFORM_KINDS.map(kind => listUnsupported(description, kind).join()),
    ['gpus,secrets', '', 'secrets,single-instance', 'gpus,image,secrets,single-instance'],
  )
  t.strictSame(listUnsupported({ gpus: 0, 'single-instance': false }, 'marathon'), [])
})

t.test('no profile can have a key that makes a service private', async t => {
  const names = PARAMETERS.filter(key => key.makesPrivate).map(({ name }) => name)
  t.ok(names.includes('data-directory'))
  for (const name of names) {
    const config = createServicesConfig({ profiles: { small: { defaults: { [name]: true } } } })
    t.match(validateServicesConfig(config), { ok: false, error: [/a profile cannot give/] }, name)
  }
})

t.test('the version gate leaves a value of the wrong type to the validation', async t => {
  const odd = { toString: '' }
  for (const { name } of TOKEN_KEYS)
    t.doesNotThrow(() => [odd, [odd], null].map(value => listNovelties({ [name]: value }, undefined)), name)
})
