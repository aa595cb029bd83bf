import {
  computeEffectiveDescription,
  createServicesConfig,
  decideLock,
  type LockInput,
  type LockMember,
  stopsBeforeStart,
  validateOverrides,
  validateServicesConfig,
} from '@waiter/services'
import t from 'tap'
import { complete, config, post, postRefused, record, refused, resolved } from './fixtures.ts'

const single = { ...complete, 'permitted-user': '*', 'single-instance': true }
const tokens = { a: record(single), b: record(single), plain: record({ 'single-instance': false }) }

t.test('N1 a single-instance token has a limit of one instance and a service of its own', async t => {
  const a = resolved({ tokens, with: { 'x-waiter-token': 'a' } })
  t.equal(a.effective['max-instances'], 1)
  t.not(a.serviceId, resolved({ tokens, with: { 'x-waiter-token': 'b' } }).serviceId)
  t.equal(a.serviceId, resolved({ tokens, host: 'a', requester: 'bob' }).serviceId, 'all requesters reach it')
  const generous = createServicesConfig({ defaults: { ...config.defaults, 'min-instances': 2 } })
  t.equal(computeEffectiveDescription(single, generous)['min-instances'], 1)
  for (const body of [{ 'max-instances': 2 }, { 'min-instances': 2 }])
    t.equal(validateOverrides({ core: a.core, existing: {}, body, config }).ok, false, JSON.stringify(body))
})

t.test('N2 a write that could lead to a second instance is refused with the reason', async t => {
  const { 'run-as-user': _, ...withoutUser } = single
  const split = { 'traffic-split': { percent: 10 } }
  const cases = [
    [{ ...single, 'max-instances': 2 }, /needs max-instances 1, not 2/],
    [{ ...single, 'min-instances': 2 }, /min-instances \(2\) must be less/],
    [{ ...single, 'allowed-params': ['A'] }, /allowed-params/],
    [{ ...single, ...split }, /traffic-split/],
    [{ ...single, 'run-as-user': '*' }, /concrete run-as-user/],
    [withoutUser, /concrete run-as-user/],
  ] as const
  for (const [body, reason] of cases) t.match(postRefused({ body }).message, reason)
  t.match(postRefused({ existing: tokens.a, body: { ...complete, ...split } }).message, /beside the previous one/)
  t.ok(post({ body: withoutUser, config: { ...config, oneUser: 'alice' } }).ok, 'one user needs no run-as-user')
})

t.test('N3 a write for another platform is refused with the reason', async t => {
  const mixed = {
    ...config,
    platforms: ['tasks', 'hosts'],
    platformKinds: { tasks: 'mesos' } as const,
    defaultPlatform: 'tasks',
  }
  t.match(postRefused({ body: single, config: mixed }).message, /platform tasks\. .* Set scheduler to hosts\./)
  t.match(postRefused({ body: { ...single, image: 'app:1' }, config: mixed }).message, /with an image/)
  t.ok(post({ body: { ...single, scheduler: 'hosts' }, config: mixed }).ok)
})

t.test('N4 no request derives a further service', async t => {
  const { core, serviceId } = resolved({ tokens, with: { 'x-waiter-token': 'a' } })
  const known = { tokens, findServiceDescription: () => core }
  const raw = `^SERVICE-ID#${serviceId}`
  for (const name of ['a', raw]) {
    for (const header of ['x-waiter-version', 'x-waiter-env-a', 'x-waiter-param-a', 'x-waiter-run-as-user'])
      t.match(refused({ ...known, with: { 'x-waiter-token': name, [header]: 'x' } }).message, /with headers/)
    for (const names of [`${name},plain`, `plain,${name}`, `${name},${name}`])
      t.match(refused({ ...known, with: { 'x-waiter-token': names } }).message, /with other tokens/)
  }
  t.equal(resolved({ ...known, with: { 'x-waiter-token': raw } }).serviceId, serviceId)
  const asRequester = { a: record({ ...single, 'run-as-user': '*' }) }
  t.match(refused({ tokens: asRequester, with: { 'x-waiter-token': 'a' } }).message, /concrete run-as-user/)
  t.ok(resolved({ tokens: asRequester, with: { 'x-waiter-token': 'a' }, config: { ...config, oneUser: 'rita' } }))
})

t.test('N5 no header, profile or default sets single-instance', async t => {
  t.match(refused({ with: { 'x-waiter-single-instance': 'true' } }).message, /Only a token/)
  const flag = { 'single-instance': true }
  t.equal(validateServicesConfig({ ...config, profiles: { p: { defaults: flag } } }).ok, false)
  t.equal(validateServicesConfig({ ...config, defaults: { ...config.defaults, ...flag } }).ok, false)
})

t.test('N6 the tokens whose old version ends first', async t => {
  const recipe = { 'max-instances': 1, 'fallback-period-secs': 0, 'stale-timeout-mins': 0 }
  for (const token of [single, recipe]) t.ok(stopsBeforeStart(token, config))
  for (const key of Object.keys(recipe)) t.notOk(stopsBeforeStart({ ...recipe, [key]: 2 }, config), key)
})

/** Builds a member from words: `single current wants requests active ran`. An active member has run. */
function member(id: string, words: string): LockMember {
  const has = (word: string): boolean => words.split(' ').includes(word)
  return {
    id,
    isSingleInstance: has('single'),
    isCurrent: has('current'),
    wantsInstance: has('wants'),
    hasRequests: has('requests'),
    isActive: has('active'),
    hasRun: has('active') || has('ran'),
  }
}

type Row = readonly [
  title: string,
  input: Partial<LockInput> & { readonly a?: string; readonly b?: string },
  holder: LockInput['holder'],
  stops: string,
  waits: Readonly<Record<string, string>>,
]

const NEXT = 'single current wants'
const OLD_WAITS = { a: 'superseded', b: 'other-version' }
const ROWS: readonly Row[] = [
  ['Y1 the flag was added', { a: 'active', b: NEXT }, undefined, 'a', OLD_WAITS],
  [
    'Y1 the flag was removed',
    { mode: 'none', holder: 'a', a: 'single active', b: 'current wants' },
    'a',
    'a',
    OLD_WAITS,
  ],
  ['Y2 an active holder gets no second instance', { holder: 'a', a: `${NEXT} active` }, 'a', '', { a: 'own-instance' }],
  ['Y3 the holder wins a tie', { holder: 'b', a: NEXT, b: NEXT }, 'b', '', { a: 'other-version' }],
  [
    'Y3 an old service that also uses another token gives way',
    { a: 'current active', b: NEXT },
    undefined,
    'a',
    { a: 'other-version', b: 'other-version' },
  ],
  [
    'Y3 an old version that returns does not displace the current one',
    { mode: 'none', a: 'single active', b: 'current active' },
    undefined,
    'a',
    OLD_WAITS,
  ],
  [
    'Y4 a write alone stops nothing',
    { holder: 'a', a: 'single active', b: 'single current' },
    'a',
    '',
    { a: 'own-instance', b: 'other-version' },
  ],
  [
    'Y5 a superseded service does not start beside a current one',
    { holder: null, a: 'single wants requests', b: 'single current' },
    null,
    '',
    { a: 'superseded', b: 'superseded' },
  ],
  [
    'Y5 a superseded service does not start without requests',
    { holder: null, a: 'single wants' },
    null,
    '',
    { a: 'superseded' },
  ],
  [
    'Y5 a superseded service serves its requests if it is alone',
    { holder: 'a', a: 'single wants requests' },
    'a',
    '',
    {},
  ],
  ['Y6 a version at zero is deleted too', { holder: null, a: 'single ran', b: NEXT }, null, 'a', OLD_WAITS],
  ['Y7 the holder is stored before the start', { holder: 'a', b: NEXT }, 'b', '', { b: 'not-stored' }],
  ['Y7 the stored holder starts', { holder: 'b', b: NEXT }, 'b', '', {}],
  [
    'Y8 a silent host freezes the lock',
    { holder: 'a', isHostSilent: true, a: 'single ran', b: NEXT },
    'a',
    '',
    { a: 'silent-host', b: 'silent-host' },
  ],
  ['Y9 an idle lock has no holder', { holder: 'a', a: 'single current ran' }, null, '', { a: 'superseded' }],
  ['Y9 a token without the flag has no record', { mode: 'none', holder: 'a', b: 'current wants' }, undefined, '', {}],
  [
    'Y10 the old version ends first',
    { mode: 'stop-first', a: 'active', b: 'current wants' },
    undefined,
    'a',
    OLD_WAITS,
  ],
  [
    'Y11 a task ends what has run',
    { holder: 'a', hasTask: true, a: 'single current active', b: NEXT },
    'a',
    'a',
    { a: 'task', b: 'task' },
  ],
  ['Y11 nothing starts beside a task', { holder: 'a', hasTask: true, b: NEXT }, null, '', { b: 'task' }],
  ['Y10 two current services run', { mode: 'stop-first', a: 'current active', b: 'current wants' }, undefined, '', {}],
]

for (const [title, { a, b, ...input }, holder, stops, waits] of ROWS)
  t.test(title, async t => {
    const members = Object.entries({ a, b }).flatMap(([id, words]) => (words === undefined ? [] : member(id, words)))
    const decision = decideLock({ mode: 'single-instance', holder: undefined, isHostSilent: false, members, ...input })
    t.strictSame([decision.holder, decision.stops.join(), Object.fromEntries(decision.waits)], [holder, stops, waits])
  })
