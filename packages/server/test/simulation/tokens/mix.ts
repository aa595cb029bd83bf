import type { Prng } from '@waiter/base'
import type { LeaderSettings } from '@waiter/leader'

export type Keys = Record<string, unknown>

/** The kinds of tokens, with the keys that each version of them has. A token is named after its kind. */
export const TOKENS: Readonly<Record<string, Keys>> = {
  plain: {},
  limited: { 'max-instances': 2, 'concurrency-level': 1 },
  single: { 'single-instance': true, 'concurrency-level': 8 },
  always: { 'always-on': true, 'min-instances': 1, 'idle-timeout-mins': 0 },
}

/** The features that a seed mixes. `standby` and `capacity` are settings of the cluster, and tokens have the others. */
export const FEATURES = [
  'standby',
  'capacity',
  'busy-check',
  'keep-warm',
  'sessions',
  'window',
  'call',
  'no-wake',
  'secrets',
  'releases',
  'min-instances',
  'steps',
  'wakes',
] as const
export type Feature = (typeof FEATURES)[number]

const DRAWN_APART: readonly Feature[] = ['standby', 'capacity', 'steps', 'wakes']

export const USER = 'alice'
/** The `mem` that every instance declares. On standby it uses between half of that and all. */
export const MEM_MB = 64
export const BUSY_SECS_MAX = 30
export const MONITOR_PATH = '/monitor'

export interface TokenMix {
  readonly name: string
  readonly features: readonly Feature[]
  readonly keys: Keys
  /** The longest pause of the token's operator. Long pauses let instances grow idle, and sessions last. */
  readonly pauseMsMax: number
}

/** The tokens and the settings of one seed. */
export interface Mix {
  readonly tokens: readonly TokenMix[]
  readonly settings: Pick<LeaderSettings, 'capacity' | 'standbyMemMb'>
  /** How many instances fit into the capacity, or into the quota. */
  readonly room: number
}

/** The parts of a mix that are not left to the seed. */
export interface MixChoice {
  readonly tokens?: readonly string[] | undefined
  /** Every token gets these features, and no others. */
  readonly features?: readonly Feature[] | undefined
  readonly room?: number | undefined
}

export const COMMON: Keys = {
  'cmd-type': 'shell',
  cpus: 0.1,
  mem: MEM_MB,
  'health-check-url': '/status',
  'run-as-user': USER,
  'permitted-user': '*',
  'concurrency-level': 4,
}

/** The ways to scale. Only a token without `idle-timeout-mins` can go on standby, and those come first. */
export const SCALING: readonly Keys[] = [
  {},
  { 'scaling-policy': 'kpa' },
  { 'auto-tune': true },
  { 'scaling-policy': 'adaptive', 'idle-timeout-mins': 1 },
  { 'idle-timeout-mins': 1 },
]
const SLEEPING_WAYS = 3

export function drawMix(draw: Prng, choice: MixChoice): Mix {
  const has = (feature: Feature, oneIn: number): boolean =>
    choice.features?.includes(feature) ?? draw.below(oneIn) === 0
  const [hasStandby, hasCapacity] = [has('standby', 2), has('capacity', 2)]
  const names = choice.tokens ?? drawNames(draw)
  const tokens = names.map(name => {
    const features = FEATURES.filter(one => !DRAWN_APART.includes(one) && has(one, 3))
    const scaling = SCALING[draw.below(choice.features?.includes('standby') ? SLEEPING_WAYS : SCALING.length)]
    const keys = { ...COMMON, ...scaling, ...drawKeys(draw, name, features), ...TOKENS[name] }
    return { name, features, keys, pauseMsMax: draw.below(2) === 0 ? 8_000 : 40_000 }
  })
  const room = hasCapacity ? (choice.room ?? 1 + draw.below(2 * names.length)) : Number.POSITIVE_INFINITY
  const standbyMemMb = hasStandby ? MEM_MB * (1 + draw.below(2)) : 0
  return { tokens, room, settings: { standbyMemMb, capacity: hasCapacity ? drawCapacity(draw, room) : undefined } }
}

/** Gives some tokens release steps. With a generator of its own, it leaves the rest of a seed's mix as it is. */
export function drawSteps(mix: Mix, draw: Prng, { features }: MixChoice): Mix {
  const withSteps = (token: TokenMix): TokenMix =>
    (features?.includes('steps') ?? draw.below(3) === 0) ? { ...token, features: [...token.features, 'steps'] } : token
  return { ...mix, tokens: mix.tokens.map(withSteps) }
}

/** Lets some tokens wake all others. It has a generator of its own, too. */
export function drawWakes(mix: Mix, draw: Prng, { features }: MixChoice): Mix {
  const withWakes = (token: TokenMix): TokenMix => {
    if (!(features?.includes('wakes') ?? draw.below(3) === 0)) return token
    const wakes = mix.tokens.flatMap(({ name }) => (name === token.name ? [] : name))
    return { ...token, features: [...token.features, 'wakes'], keys: { ...token.keys, wakes } }
  }
  return { ...mix, tokens: mix.tokens.map(withWakes) }
}

/** Draws two kinds of tokens, and sometimes a third. */
function drawNames(draw: Prng): readonly string[] {
  const names = Object.keys(TOKENS)
  const count = draw.below(3) === 0 ? 3 : 2
  while (names.length > count) names.splice(draw.below(names.length), 1)
  return names
}

function drawKeys(draw: Prng, name: string, features: readonly Feature[]): Keys {
  const when = <T extends object>(feature: Feature, keys: T): T | undefined =>
    features.includes(feature) ? keys : undefined
  const count = (): number => (name === 'single' ? 1 : 1 + draw.below(2))
  const schedule = [
    when('window', { cron: '*/2 * * * *', 'duration-mins': 1, instances: count() }),
    when('call', { cron: '* * * * *', call: '/job', 'timeout-secs': 20 }),
  ].filter(entry => entry !== undefined)
  return {
    'fallback-period-secs': 5 + draw.below(30),
    'stale-timeout-mins': draw.below(2),
    ...when('busy-check', { 'busy-check': { path: '/busy', 'max-secs': BUSY_SECS_MAX } }),
    ...when('keep-warm', { 'keep-warm-secs': 20 + draw.below(60) }),
    ...when('sessions', { affinity: 'header:x-session', 'session-idle-secs': 20 }),
    ...when('no-wake', { 'no-wake': [{ path: MONITOR_PATH }] }),
    ...when('min-instances', { 'min-instances': count(), 'idle-timeout-mins': 1 }),
    ...(schedule.length > 0 && { schedule }),
  }
}

/** Windows are open in every even minute. */
export function isWindowOpen(wallMs: number): boolean {
  return Math.floor(wallMs / 60_000) % 2 === 0
}

/** Limits the whole cluster, or the one user of all tokens. */
function drawCapacity(draw: Prng, room: number): NonNullable<LeaderSettings['capacity']> {
  const limit = { cpus: Number.POSITIVE_INFINITY, memMb: room * MEM_MB }
  if (draw.below(4) > 0) return { capacity: limit, quotas: new Map() }
  return { capacity: { ...limit, memMb: Number.POSITIVE_INFINITY }, quotas: new Map([[USER, { ...limit, weight: 1 }]]) }
}

export function describeMix({ tokens, settings, room }: Mix): string {
  const limit = settings.capacity?.quotas.size === 0 ? 'capacity' : 'quota'
  return [
    ...tokens.map(({ name, features }) => `${name}(${features.join(',')})`),
    ...(settings.standbyMemMb ? [`standby-mem=${settings.standbyMemMb}`] : []),
    ...(Number.isFinite(room) ? [`${limit}=${room}`] : []),
  ].join(' ')
}
