import {
  chooseScaling,
  computeEffectiveDescription,
  createServicesConfig,
  renderToken,
  type ScalingChoice,
  type ServiceDescription,
  type ServicesConfig,
  type TokenRecord,
} from '@waiter/services'
import t from 'tap'
import { chooseDeployedDefaults } from '../src/description/deployed-defaults.ts'
import { validateOverrides } from '../src/description/overrides.ts'
import { validateDescription } from '../src/description/validate-description.ts'
import { validateServicesConfig } from '../src/validate-config.ts'
import { complete, posted, record } from './fixtures.ts'

const fresh = posted({ body: complete }).record
const old = record(complete)

interface Given {
  readonly said?: ServiceDescription
  readonly overrides?: ServiceDescription
  readonly tokens?: readonly TokenRecord[]
  readonly cluster?: Partial<ServicesConfig>
}

function choose({ said, overrides, tokens = [fresh], cluster }: Given): ScalingChoice {
  const config = createServicesConfig(cluster)
  const core = { ...complete, ...said }
  const definition = { id: 's', core, effective: computeEffectiveDescription(core, config, overrides) }
  return chooseScaling({ definition, overrides, tokens, config })
}

function rewrite(token: TokenRecord, times: number): TokenRecord {
  if (times === 0) return token
  return rewrite(posted({ existing: token, body: { ...complete, version: `next-${times}` } }).record, times - 1)
}

t.test('M9 chooses the scaling policy of a service', async t => {
  const defaults = { ...createServicesConfig().defaults, 'scaling-policy': 'kpa' }
  const profiles = { web: { defaults: { 'scale-up-factor': 0.5 } } }
  const tuned = {
    defaults: { ...createServicesConfig().defaults, 'auto-tune': true },
    chosenDefaults: ['auto-tune', 'idle-timeout-mins'],
  }
  const rows: [story: string, given: Given, policy: string][] = [
    ['a new token', {}, 'adaptive'],
    ['an old token', { tokens: [old] }, 'waiter'],
    ['both', { tokens: [fresh, old] }, 'waiter'],
    ['headers alone', { tokens: [] }, 'waiter'],
    ['a time-out, even the default one', { said: { 'idle-timeout-mins': 30 } }, 'waiter'],
    ['a factor in an override', { overrides: { 'scale-factor': 2 } }, 'waiter'],
    ['a factor in a profile', { said: { profile: 'web' }, cluster: { profiles } }, 'waiter'],
    ['a factor of the cluster', { cluster: { chosenDefaults: ['scale-down-factor'] } }, 'waiter'],
    ['auto-tune and a time-out', { said: { 'auto-tune': true, 'idle-timeout-mins': 60 } }, 'adaptive'],
    ['auto-tune and an override', { said: { 'auto-tune': true }, overrides: { 'scale-factor': 2 } }, 'adaptive'],
    ['auto-tune and a profile', { said: { 'auto-tune': true, profile: 'web' }, cluster: { profiles } }, 'adaptive'],
    ['auto-tune in a header', { said: { 'auto-tune': true }, tokens: [] }, 'adaptive'],
    ['auto-tune and a time-out of the cluster', { cluster: tuned }, 'adaptive'],
    ['those, and a token that turns auto-tune off', { said: { 'auto-tune': false }, cluster: tuned }, 'waiter'],
    ["those, and a token with the original's key", { said: { 'scale-factor': 2 }, cluster: tuned }, 'waiter'],
    ['the policy of the cluster', { tokens: [old], cluster: { defaults } }, 'kpa'],
    ['its own policy', { said: { 'scaling-policy': 'adaptive' }, tokens: [old], cluster: { defaults } }, 'adaptive'],
  ]
  for (const [story, given, policy] of rows) t.equal(choose(given).policy, policy, story)
})

t.test('M10 writes do not change the policy of a token', async t => {
  for (const times of [1, 5, 6, 12]) {
    t.equal(choose({ tokens: [rewrite(old, times)] }).policy, 'waiter', `old, after ${times}`)
    t.equal(choose({ tokens: [rewrite(fresh, times)] }).policy, 'adaptive', `new, after ${times}`)
  }
  t.equal(
    choose({ tokens: [posted({ existing: old, body: complete, isRetry: true }).record] }).policy,
    'waiter',
    'a retry',
  )
  const show = (token: TokenRecord): unknown => renderToken(rewrite(token, 12), { metadata: true })
  t.strictSame(show(old), show({ ...old, deleted: false }), 'the mark is not shown')
  const deleted = { ...old, deleted: true, previous: old }
  for (const times of [1, 12])
    t.equal(choose({ tokens: [rewrite(deleted, times)] }).policy, 'adaptive', 'created again')
})

t.test('a write names a factor that the policy ignores', async t => {
  const warningsOf = (more: object) => posted({ body: { ...complete, 'scale-factor': 2, ...more } }).body.warnings
  t.match(warningsOf({ 'auto-tune': true }), [/^scale-factor has no effect.*set scaling-policy: waiter/])
  t.equal(warningsOf({}), undefined)
})

t.test('M11 decides whether a service may scale to zero', async t => {
  t.match(choose({}), { scalesToZero: true, keepsOneUntilMs: 0 })
  const zero = { 'scaling-policy': 'kpa', 'min-instances': 0 } as const
  t.ok(validateDescription(zero, { config: createServicesConfig(), missingRequiredAllowed: true }).ok)
  t.ok(choose({ said: zero }).scalesToZero)
  for (const said of [{ 'min-instances': 1 }, { 'idle-timeout-mins': 0 }, { 'routing-mode': 'headless' }])
    t.notOk(choose({ said: { ...zero, ...said } }).scalesToZero, JSON.stringify(said))
  const changed = rewrite(fresh, 1)
  t.equal(choose({ tokens: [changed] }).keepsOneUntilMs, changed['last-update-time'] + 300_000)
  const split = { ...changed, 'traffic-split': { percent: 10 } }
  t.equal(choose({ tokens: [split] }).keepsOneUntilMs, Number.POSITIVE_INFINITY)
})

t.test('idle-timeout-mins keeps the last instance, unless its owner has chosen a policy or a minimum', async t => {
  const timed = { 'auto-tune': true, 'idle-timeout-mins': 60 }
  for (const [said, scalesToZero] of [
    [timed, false],
    [{ ...timed, 'auto-tune': false }, false],
    [{ ...timed, 'min-instances': 0 }, true],
    [{ ...timed, 'scaling-policy': 'adaptive' }, true],
    [{ 'auto-tune': true }, true],
  ] as const) {
    t.equal(choose({ said }).scalesToZero, scalesToZero, JSON.stringify(said))
    const deployed = { ...chooseDeployedDefaults(said), ...said }
    t.equal(choose({ said: deployed }).scalesToZero, scalesToZero, 'a deployment gives the same')
  }
})

t.test('min-instances may be 0 unless the policy is waiter', async t => {
  const config = createServicesConfig()
  const zero = { 'min-instances': 0 }
  for (const [said, isValid] of [
    [{}, true],
    [{ 'scaling-policy': 'waiter' }, false],
    [{ 'idle-timeout-mins': 5 }, false],
    [{ 'idle-timeout-mins': 5, 'scaling-policy': 'adaptive' }, true],
  ] as const)
    t.equal(
      validateDescription({ ...zero, ...said }, { config, missingRequiredAllowed: true }).ok,
      isValid,
      JSON.stringify(said),
    )
  for (const hasToken of [true, false])
    t.equal(validateOverrides({ core: {}, existing: {}, body: zero, config, hasToken }).ok, hasToken, 'as an override')
  t.ok(validateServicesConfig({ ...config, defaults: { ...config.defaults, ...zero } }).ok, 'as a default')
})
