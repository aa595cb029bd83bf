import { createHash } from 'node:crypto'
import { createPrng } from '@waiter/base'
import { type Finding, Violation } from '@waiter/testkit/simulation'
// The API and the leader load these modules on first use. Loading them now keeps file reads out of virtual time.
import '@waiter/applications/schedule'
import '../../../../api/src/secrets/secrets-rollout.ts'
import '../../../../api/src/secrets/token-secrets.ts'
import '../../../../api/src/deployments/deployments.ts'
import { Clients } from './clients.ts'
import { requireGoodEnding } from './ending-checks.ts'
import { requireAnswers, requireChangesEnded, requireRemoval, requireRest, requireSchedules } from './final-checks.ts'
import { describeMix, drawMix, drawSteps, drawWakes, type MixChoice } from './mix.ts'
import { Operator } from './operator.ts'
import { requireSickReplaced } from './sick-checks.ts'
import { TOKEN_FAULT_KINDS, type TokenFaultKind, TokenFaults } from './token-faults.ts'
import type { TokenMutant } from './token-mutants.ts'
import { TokenWorld } from './token-world.ts'
import { virtualizeGlobals } from './virtual-globals.ts'
import { requireWakes } from './wake-checks.ts'

export interface TokenSimulationOptions extends MixChoice {
  readonly seed: number
  readonly mutant?: TokenMutant | undefined
  readonly trace?: ((line: string) => void) | undefined
  /** Computes a digest of everything that happens, to compare two runs. */
  readonly hasDigest?: boolean
}

export interface TokenSimulationResult {
  readonly seed: number
  readonly mix: string
  readonly faults: readonly TokenFaultKind[]
  readonly counts: Readonly<Record<'events' | 'injected' | 'requests' | 'calls' | 'starts' | 'steps', number>>
  readonly digest?: string
  readonly violation: Finding | undefined
}

const FAULTS_MS = 90_000
/** After the repair, the longest pause of a process ends, and a leader is elected, within this time. */
const RECOVERY_MS = 15_000

/** Runs one seed: writes, requests and faults, then the repair and the steps of `windDown`. */
export async function simulateTokens(options: TokenSimulationOptions): Promise<TokenSimulationResult> {
  const { seed, mutant, trace, hasDigest = false } = options
  const draw = createPrng(seed * 7 + 2)
  const choice = mutant === undefined ? options : { features: [], ...mutant, tokens: [mutant.token] }
  const withSteps = drawSteps(drawMix(draw, choice), createPrng(seed * 7 + 3), choice)
  const mix = drawWakes(withSteps, createPrng(seed * 7 + 4), choice)
  const faults = mutant?.faults ?? TOKEN_FAULT_KINDS.filter(() => draw.below(3) === 0)
  const world = new TokenWorld({ seed, mix, routers: 2 + draw.below(2), isFleet: draw.below(4) > 0, mutant, trace })
  const injector = new TokenFaults(world, faults, 2_000 + draw.below(10_000))
  const { time, checks } = world
  const hash = createHash('sha256')
  if (hasDigest) time.tellOf(what => hash.update(what))
  const users = mix.tokens.map(token => ({
    operator: new Operator(world, token, mutant?.actions),
    clients: new Clients(world, token),
  }))
  using _ = virtualizeGlobals(world)
  try {
    await time.runUntil(2_000)
    for (const { operator, clients } of users) for (const part of [operator, clients]) part.start()
    injector.start()
    await time.runUntil(2_000 + FAULTS_MS)
    injector.heal()
    world.note('all faults are repaired')
    await windDown(world, users)
  } catch (error) {
    if (error instanceof Violation) checks.fail(error.check, error.message)
    else checks.fail('crash', error instanceof Error ? (error.stack ?? error.message) : String(error))
  }
  const { requests, calls, starts, violation } = checks
  const counts = {
    events: time.events,
    injected: injector.injected,
    requests,
    calls,
    starts,
    steps: checks.steps.runs.length,
  }
  return { seed, mix: describeMix(mix), faults, counts, ...(hasDigest && { digest: hash.digest('hex') }), violation }
}

/** Lets the last changes end, then lets the tokens rest, gives each a bad version, and deletes them. Further tokens come last. */
async function windDown(world: TokenWorld, users: readonly { operator: Operator; clients: Clients }[]): Promise<void> {
  const { time } = world
  const performAll = async (perform: (operator: Operator) => Promise<void>): Promise<void> => {
    for (const { operator } of users) void perform(operator)
    await time.runUntil(time.nowMs + 1_000)
  }
  for (const { operator } of users) operator.stop()
  // A change must end both under load and without it.
  for (const { clients } of users) if (world.happens(600)) clients.stop()
  await time.runUntil(time.nowMs + RECOVERY_MS)
  await performAll(operator => operator.finish())
  await requireChangesEnded(world)
  for (const { clients } of users) clients.stop()
  await requireAnswers(world)
  await requireSchedules(world)
  await performAll(operator => operator.perform('end schedule'))
  await requireRest(world)
  // The last good version must return although its service is long gone.
  await performAll(operator => operator.perform('broken'))
  for (const { clients } of users) clients.send(1)
  await requireAnswers(world)
  await performAll(operator => operator.perform('remove'))
  await requireRemoval(world)
  await requireWakes(world)
  await requireSickReplaced(world)
  await requireGoodEnding(world)
}
