/** The mix of deployments that the simulation draws (README.md). Change it only together with the published figures. */
import type { Prng } from '@waiter/base'

export type Site = 'quiet' | 'moderate' | 'busy'
/** `beside`: the old version runs. `alone`: it does not, as with `single-instance`. `migrated`: a release step has run. */
export type Setup = 'beside' | 'alone' | 'migrated'
export type Defect = 'all-fail' | 'some-fail' | 'slow' | 'hang' | 'fails-later'

/** Something that both versions depend on is away. */
export interface Outage {
  readonly kind: 'errors' | 'slow' | 'hang'
  /** The time since the takeover. */
  readonly fromMs: number
  readonly lengthMs: number
  /** The share of the requests that it hits. */
  readonly share: number
  readonly delayMs: number
}

export interface SlowStart {
  readonly factor: number
  readonly unit: 'requests' | 'ms'
  readonly length: number
  /** True if the latency falls gradually, and false if it drops at the end. */
  readonly fades: boolean
}

export interface Deployment {
  readonly site: Site
  readonly perSecond: number
  readonly setup: Setup
  /** False if the old version was idle and the leader has no figures of it. */
  readonly hasPast: boolean
  readonly medianMs: number
  /** The share of requests that fail with either version. */
  readonly usualFailures: number
  readonly slowStart: SlowStart | undefined
  readonly failingStart: { readonly lengthMs: number; readonly share: number } | undefined
  readonly outage: Outage | undefined
  readonly defect: Defect | undefined
  readonly failingShare: number
  readonly slowFactor: number
  readonly failsAfterMs: number
}

const PER_SECOND = { quiet: [0.02, 0.5], moderate: [0.5, 5], busy: [5, 50] } as const
const EVIDENT = { 'all-fail': 40, hang: 10 } as const
const SUBTLE = { 'some-fail': 25, slow: 15, 'fails-later': 10 } as const

/** The groups of cases. The first two have a target, and the others show the limits of the rule. */
export const GROUPS = {
  good: (random: Prng): Deployment => draw(random),
  /** Quiet sites and migrated data get only the defects that the manual promises to find there. */
  bad: (random: Prng): Deployment => {
    const base = draw(random)
    const isLimited = base.site === 'quiet' || base.setup === 'migrated'
    return { ...base, defect: choose<Defect>(random, isLimited ? EVIDENT : { ...EVIDENT, ...SUBTLE }) }
  },
  'good, with an outage of 2 to 10 minutes': (random: Prng): Deployment => ({
    ...draw(random),
    outage: drawOutage(random, 120_000, 600_000),
  }),
  'subtly bad, on a quiet site': (random: Prng): Deployment => ({
    ...draw(random, 'quiet'),
    setup: choose(random, { beside: 60, alone: 25 }),
    hasPast: true,
    defect: choose(random, SUBTLE),
  }),
  'subtly bad, after a release step': (random: Prng): Deployment => ({
    ...draw(random),
    setup: 'migrated',
    defect: choose(random, SUBTLE),
  }),
}

function draw(random: Prng, site: Site = choose(random, { quiet: 30, moderate: 35, busy: 35 })): Deployment {
  const setup = choose(random, { beside: 60, alone: 25, migrated: 15 })
  const medianMs = spread(random, 5, 300)
  const [least, most] = PER_SECOND[site]
  return {
    site,
    perSecond: spread(random, least, most),
    setup,
    hasPast: setup !== 'alone' || random.next() < 0.7,
    medianMs,
    usualFailures: random.next() < 0.7 ? spread(random, 0.0001, 0.01) : spread(random, 0.01, 0.08),
    slowStart: random.next() < 0.5 ? drawSlowStart(random) : undefined,
    failingStart:
      random.next() < 0.1 ? { lengthMs: spread(random, 500, 5_000), share: between(random, 0.3, 1) } : undefined,
    outage: random.next() < 0.4 ? drawOutage(random, 2_000, 120_000) : undefined,
    defect: undefined,
    failingShare: between(random, 0.3, 0.9),
    slowFactor: Math.max(spread(random, 10, 50), 300 / medianMs),
    failsAfterMs: spread(random, 20_000, 600_000),
  }
}

function drawSlowStart(random: Prng): SlowStart {
  const unit = choose(random, { requests: 1, ms: 1 })
  const length = unit === 'ms' ? spread(random, 1_000, 60_000) : spread(random, 5, 200)
  return { factor: spread(random, 3, 50), unit, length, fades: random.next() < 0.5 }
}

function drawOutage(random: Prng, shortestMs: number, longestMs: number): Outage {
  return {
    kind: choose(random, { errors: 50, slow: 25, hang: 25 }),
    fromMs: between(random, -30_000, 600_000),
    lengthMs: spread(random, shortestMs, longestMs),
    share: random.next() < 0.7 ? 1 : between(random, 0.3, 1),
    delayMs: spread(random, 500, 5_000),
  }
}

function between(random: Prng, least: number, most: number): number {
  return least + random.next() * (most - least)
}

/** Draws a number whose logarithm is uniform. */
function spread(random: Prng, least: number, most: number): number {
  return least * (most / least) ** random.next()
}

function choose<Name extends string>(random: Prng, weights: Readonly<Partial<Record<Name, number>>>): Name {
  const entries = Object.entries(weights) as [Name, number][]
  let left = random.next() * entries.reduce((sum, [, weight]) => sum + weight, 0)
  for (const [name, weight] of entries) {
    left -= weight
    if (left < 0) return name
  }
  return entries[0]![0]
}
