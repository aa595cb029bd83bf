// Says that `auto-tune` keeps requests waiting, and on which evidence.
import { countOf, MS_PER_SECOND } from '@waiter/base'
import type { CapacityFinding, LevelSource } from '@waiter/services'
import type { ServiceCondition } from './facts.ts'
import { changing, type Finding, type Patient, sentences } from './trouble.ts'

export type Hold = NonNullable<CapacityFinding['hold']>

/** With more names, the evidence might not fit into the reason of a row. */
const NAMED_ROUTES_MAX = 2

export const WAY_OUT = 'If the application can serve all these requests at once, set auto-tune to false.'

const NAME_WORKERS = 'If you know how many workers an instance has, set concurrency-level to that number.'

/** These apply once further instances have not helped. Only that shows a bottleneck which the instances share. */
const SHARED_REMEDIES: Readonly<Partial<Record<Hold['evidence'], string>>> = {
  queue: 'Make these requests cheaper, or speed up what they wait for, such as a database.',
  stall: 'Check what these requests wait for, such as a database. The limit rises with the first answer.',
}

/** These apply before that, if the service may have more instances. None is tried during a stall. */
const ATTEMPTS: Readonly<Partial<Record<Hold['evidence'], string>>> = {
  queue: 'Waiter is trying further instances.',
  stall: 'Waiter tries further instances when answers come again.',
}

const REMEDIES: Readonly<Record<Hold['evidence'], string | undefined>> = {
  opening: undefined,
  queue: NAME_WORKERS,
  stall: `The limit rises with the first answer. ${NAME_WORKERS}`,
  level: 'Give the application more workers, or make requests faster.',
  refusals: 'Raise the limit at which the application refuses requests, or make them faster.',
}

const MEMORY_REMEDY = 'Raise mem, or set a concurrency-level that fits into it.'

/** Each completes a sentence about an instance after "because". */
export const LEVEL_REASONS: Readonly<Record<LevelSource, string>> = {
  stated: 'its command or environment states so many workers',
  measured: 'further ones only queued inside it',
  refusals: 'it refused further ones with 429 or 503',
  memory: 'it was killed for its memory with more of them',
}

/** Returns the hold if requests wait because of it. A limit that the slots reach anyway holds nothing back. */
export function holdOf({ healthy, waiting, facts }: ServiceCondition): Hold | undefined {
  const hold = facts.capacity?.hold
  if (hold === undefined || waiting === 0 || healthy === 0) return undefined
  const slots = facts.settings['concurrency-level'] * (isOfInstances(hold) ? 1 : healthy)
  return hold.atMost < slots ? hold : undefined
}

/** Returns true if the limit applies to each instance, and false if it applies to some routes. */
export function isOfInstances({ evidence }: Hold): boolean {
  return evidence === 'level' || evidence === 'refusals'
}

/** Describes the limit and its evidence. It names routes only if the service has `showsRoutes`. */
export function describeHold(hold: Hold, { showsRoutes }: ServiceCondition): string {
  const { evidence, source, atMost, waiting, crowd } = hold
  const lead = `Waiter holds ${countOf(waiting, 'request')} back: auto-tune`
  const each = `${lead} gives an instance at most ${atMost} at once, because`
  if (isOfInstances(hold))
    return `${each} ${LEVEL_REASONS[source ?? (evidence === 'level' ? 'measured' : 'refusals')]}.`
  const limit = `${lead} limits ${describeRoutes(hold.routes, showsRoutes === true)} to ${atMost} at once`
  if (evidence === 'opening') return `${limit}, and raises that limit while no queue shows.`
  if (evidence === 'stall') return `${limit}, because their clients left before any answer came.`
  if (crowd === undefined || roundTime(crowd.seconds) <= roundTime(crowd.baseSeconds))
    return `${limit}, because further ones only queued behind the router.`
  return `${limit}, because with ${crowd.inFlight} at once they took ${renderTime(crowd.seconds)} instead of ${renderTime(crowd.baseSeconds)}.`
}

function describeRoutes(routes: readonly string[], showsNames: boolean): string {
  const count = countOf(routes.length, 'route')
  if (!showsNames) return count
  const more = routes.length - NAMED_ROUTES_MAX
  return `${count} (${routes.slice(0, NAMED_ROUTES_MAX).join(', ')}${more > 0 ? ` and ${more} more` : ''})`
}

/** Keeps two digits, and no fraction of a millisecond. */
function roundTime(seconds: number): number {
  return Math.round(Number(seconds.toPrecision(2)) * MS_PER_SECOND) / MS_PER_SECOND
}

function renderTime(seconds: number): string {
  const rounded = roundTime(seconds)
  return rounded < 1 ? `${Math.round(rounded * MS_PER_SECOND)} ms` : `${rounded} s`
}

/** Only a limit without evidence gets the command that ends it, because the others protect an overloaded service. */
export function adviseOnHold({ evidence, source }: Hold, patient: Patient): Pick<Finding, 'remedy' | 'command'> {
  if (source === 'memory') return { remedy: MEMORY_REMEDY, command: null }
  const { capacity, settings } = patient.facts
  const shared = capacity?.growth?.hasHelped === false ? SHARED_REMEDIES[evidence] : undefined
  const mayGrow = patient.healthy < settings['max-instances'] && settings['single-instance'] !== true
  const remedy = sentences(shared ?? sentences(mayGrow && ATTEMPTS[evidence], REMEDIES[evidence]), WAY_OUT)
  return evidence === 'opening' ? changing(patient, 'auto-tune', 'false', remedy) : { remedy, command: null }
}
