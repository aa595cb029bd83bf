import { type Finding, toFinding, Violation } from '@waiter/testkit/simulation'
import { disagreement, runUntilAgreed } from './agreement.ts'
import { Checks } from './checks.ts'
import { FaultInjector } from './fault-injector.ts'
import { type Mutant, rulesOf } from './mutants.ts'
import { drawProfile, type FaultKind } from './profile.ts'
import { SimGroup } from './sim-group.ts'

/** The options of a simulation. */
export interface SimulationOptions {
  readonly seed: number
  readonly size?: number
  readonly mutant?: Mutant
}

/** The result of a simulation. */
export interface SimulationResult {
  readonly seed: number
  readonly size: number
  readonly faults: readonly FaultKind[]
  readonly events: number
  readonly traceHash: number
  readonly falseDeaths: number
  readonly virtualMs: number
  /** The time from the repair of all faults until all members agreed. */
  readonly healingMs: number | undefined
  readonly violation: Finding | undefined
}

const JOIN_MS_MAX = 30_000
/** L1: one group again within so many periods of full exchange. */
const HEALING_PERIODS = 3
const QUIET_MS = 10_000

/** Runs one seed: all members join, faults are injected and then repaired, and the group must converge. */
export function simulate({ seed, size, mutant }: SimulationOptions): SimulationResult {
  const profile = drawProfile(seed, size)
  const checks = new Checks(profile)
  const group = new SimGroup({ ...profile, rules: rulesOf(mutant), watcher: checks })
  checks.group = group
  let healingMs: number | undefined
  const violation = catchViolation(group, () => {
    for (let index = 0; index < profile.size; index++) checks.onStart({ id: `node-${index}` })
    group.startAll()
    runUntilAgreed(group, JOIN_MS_MAX)
    const faults = new FaultInjector(group, checks, profile)
    faults.start()
    group.runUntil(group.nowMs + profile.faultPhaseMs)
    faults.heal()
    healingMs = requireAgreement(group, checks)
    requireQuiet(group)
  })
  const { enabled } = profile
  const { events, traceHash, nowMs: virtualMs } = group
  const { falseDeaths } = checks
  const outcome = { events, traceHash, falseDeaths, virtualMs, healingMs, violation }
  return { seed, size: profile.size, faults: [...enabled], ...outcome }
}

/** L1 */
function requireAgreement(group: SimGroup, checks: Checks): number {
  checks.healedAtMs = group.nowMs
  const limitMs = HEALING_PERIODS * group.settings.pushPullIntervalMs
  const tookMs = runUntilAgreed(group, limitMs)
  if (tookMs !== undefined) return tookMs
  throw new Violation('agreement', `${limitMs} ms after everything was repaired ${disagreement(group)}`)
}

/** L2: without changes no updates are sent, and the members still agree. */
function requireQuiet(group: SimGroup): void {
  group.runUntil(group.nowMs + QUIET_MS)
  const dispute = disagreement(group)
  if (dispute !== undefined) throw new Violation('agreement', `it was lost again: ${dispute}`)
  for (const node of group.upNodes()) {
    const { queued } = node.gossip.status()
    if (queued > 0) throw new Violation('quiet', `${node.id} still tells ${queued} old claims`)
  }
}

function catchViolation(group: SimGroup, body: () => void): SimulationResult['violation'] {
  try {
    body()
    return undefined
  } catch (error) {
    return toFinding(error, Math.round(group.nowMs))
  }
}
