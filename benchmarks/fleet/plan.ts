// Turns a seed into what happens. Nothing here depends on which other seeds run.
import { createPrng, type Prng } from '@waiter/base'

export const HOSTS = ['east', 'west', 'north']
export const ROUTERS_MIN = 2
export const ROUTERS_MAX = 10
/** Some faults end before the 10 s after which the leader gives up on a router or host, and some after. */
const FAULT_MS = [3_000, 6_000, 9_000, 14_000]
const HIT_AFTER_MS = [0, 0, 300, 1_500]

/** The plan cannot name the leader or a router. `pick` chooses among the candidates of that moment. */
export type Hit = { readonly afterMs: number; readonly pick: number } & (
  | { readonly kind: 'kill leader' | 'freeze leader' | 'kill router' | 'freeze router' }
  | {
      readonly kind: 'cut off leader' | 'cut off follower' | 'cut off router'
      /** If true, only Waiter's own connections are rejected, and routers still reach all instances. */
      readonly sparesInstances: boolean
    }
)

export type Step =
  | { readonly kind: 'resize'; readonly routers: number }
  | { readonly kind: 'restart routers'; readonly count: number }
  | { readonly kind: 'restart hosts'; readonly first: number }
  | { readonly kind: 'fault'; readonly hits: readonly Hit[]; readonly lastsMs: number }

const ON_CONTROL = [
  'kill leader',
  'kill leader',
  'freeze leader',
  'freeze leader',
  'cut off leader',
  'cut off follower',
] as const
const ON_ROUTER = ['kill router', 'kill router', 'freeze router', 'freeze router', 'cut off router'] as const
/** A fault hits at most one control node, so a majority remains. */
const SHAPES = [
  [ON_CONTROL],
  [ON_ROUTER],
  [ON_CONTROL, ON_ROUTER],
  [ON_ROUTER, ON_CONTROL],
  [ON_ROUTER, ON_ROUTER],
  [ON_ROUTER, ON_CONTROL, ON_ROUTER],
]

/** Each plan grows to ten routers in two steps, and shrinks to two. Two faults and a further step fall in between. */
export function drawPlan(seed: number): readonly Step[] {
  const random = createPrng(seed)
  const sizes = [ROUTERS_MIN, 3 + random.below(5), ROUTERS_MAX, ROUTERS_MIN]
  const draws = [drawFault, drawFault, choose([drawFault, drawRouterRestart, drawHostRestart], random)]
  const placed = draws.map(draw => ({ draw, phase: choose([0, 1, 1, 2, 2, 3], random), rank: random.next() }))
  return sizes.flatMap((routers, phase): Step[] => [
    ...(phase === 0 ? [] : [{ kind: 'resize', routers } as const]),
    ...placed
      .filter(step => step.phase === phase)
      .toSorted((a, b) => a.rank - b.rank)
      .map(({ draw }) => draw(routers, random)),
  ])
}

function drawFault(routers: number, random: Prng): Step {
  const kinds = choose(SHAPES, random).map(kinds => choose<Hit['kind']>(kinds, random))
  const hits = kinds.map((kind, index): Hit => {
    const common = { afterMs: index === 0 ? 0 : choose(HIT_AFTER_MS, random), pick: random.below(1_000) }
    return isCut(kind) ? { kind, ...common, sparesInstances: random.below(2) === 0 } : { kind, ...common }
  })
  if (!isPossible(hits, routers)) return drawFault(routers, random)
  return { kind: 'fault', hits, lastsMs: choose(FAULT_MS, random) }
}

/** One router must stay untouched. Only a router with a machine of its own can be cut off alone. */
function isPossible(hits: readonly Hit[], routers: number): boolean {
  const atRouters = hits.filter(({ kind }) => kind.endsWith('router'))
  const needsMachines = atRouters.some(({ kind }) => isCut(kind)) ? atRouters.length : 0
  return hits.filter(mayTakeRouter).length < routers && needsMachines <= Math.max(0, routers - HOSTS.length)
}

/** The routers of the first two hosts restart with their hosts. */
function drawRouterRestart(routers: number, random: Prng): Step {
  if (routers === ROUTERS_MIN) return drawHostRestart(routers, random)
  return { kind: 'restart routers', count: Math.min(3, routers - ROUTERS_MIN) }
}

function drawHostRestart(_routers: number, random: Prng): Step {
  return { kind: 'restart hosts', first: random.below(HOSTS.length) }
}

const isCut = (kind: Hit['kind']): kind is Extract<Hit['kind'], `cut${string}`> => kind.startsWith('cut')
const mayTakeRouter = ({ kind }: Hit): boolean => isCut(kind) || kind.endsWith('router')
const choose = <T>(choices: readonly T[], random: Prng): T => choices[random.below(choices.length)] as T
