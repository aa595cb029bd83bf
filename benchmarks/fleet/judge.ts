// Applies the three criteria of README.md to the history of a run.
import type { Call, Cut, Episode, Harm, History, Note, Span } from './history.ts'
import { SERVICES, type Service, SINGLE_SLOT } from './services.ts'

const ORDERLY_DELAY_MS_MAX = 1_000
const FAULT_DELAY_MS_MAX = 2_000
/** A router that had a request this shortly before it fell silent may have borrowed the slot, or been given it. */
const SLOT_IN_TRANSIT_MS = 1_000
/** An instance may read a request this long after the router that sent it was killed. No successor is up by then. */
const READ_LATE_MS = 100
/** The default of `router-dead-after-ms`. */
const LEASE_MS = 10_000

export interface Violation {
  readonly rule: 'failed' | 'delayed' | 'over the level'
  readonly service: string
  /** The title of the episode. */
  readonly during: string
  readonly atMs: number
  /** The delay in milliseconds, the requests in flight, or 1 for a failure. */
  readonly size: number
  readonly detail: string
  /** True if Waiter could have avoided it only at the risk of breaking another rule. It counts all the same. */
  readonly isDilemma: boolean
}

export interface Verdict {
  readonly violations: readonly Violation[]
  /** How many requests each rule has judged or excused, so that a run which excuses everything shows. */
  readonly counts: Readonly<Record<Standing, number>>
  /** The longest delays that counted. */
  readonly delayMsMax: Readonly<Record<'orderly' | 'fault', number>>
}

type Standing = 'orderly' | 'fault' | 'affected router' | 'silent holder' | 'unreachable instance'

interface Excuse extends Span {
  readonly standing: Standing
}

export function judge(history: History): Verdict {
  const violations = findExcesses(history)
  const counts = { orderly: 0, fault: 0, 'affected router': 0, 'silent holder': 0, 'unreachable instance': 0 }
  const delayMsMax = { orderly: 0, fault: 0 }
  for (const call of history.calls) {
    const faults = history.episodes.filter(episode => episode.isFault && overlaps(episode, call))
    if (faults.some(({ harms }) => harms.some(harm => harm.router === call.router && call.toMs >= harm.fromMs))) {
      counts['affected router']++
      continue
    }
    const kind = faults.length > 0 ? 'fault' : 'orderly'
    const limitMs = kind === 'fault' ? FAULT_DELAY_MS_MAX : ORDERLY_DELAY_MS_MAX
    const wholeMs = call.toMs - call.fromMs - serviceOf(call).workMs
    const excuses = wholeMs > limitMs ? faults.flatMap(fault => listExcuses(call, fault, history)) : []
    const delayMs = wholeMs - measureCovered(call, excuses)
    counts[excuses.find(excuse => overlaps(excuse, call))?.standing ?? kind]++
    if (call.failure === undefined) delayMsMax[kind] = Math.max(delayMsMax[kind], delayMs)
    const place = { service: call.service, atMs: call.fromMs, during: faults[0]?.title ?? titleAt(call.toMs, history) }
    const subject = `${call.method} ${call.id} through ${call.router ?? 'no router'}`
    if (call.failure !== undefined)
      violations.push({ rule: 'failed', ...place, size: 1, detail: `${subject}: ${call.failure}`, isDilemma: false })
    else if (delayMs > limitMs) {
      const doubts = faults.flatMap(fault => listDoubts(call, fault, history))
      const isDilemma = wholeMs - measureCovered(call, [...excuses, ...doubts]) <= limitMs
      violations.push({ rule: 'delayed', ...place, size: delayMs, detail: `${subject}: by ${delayMs} ms`, isDilemma })
    }
  }
  return { violations, counts, delayMsMax }
}

/** Lists the times in which a request may wait without limit. */
function listExcuses(call: Call, { harms, cuts }: Episode, history: History): Excuse[] {
  const held = harms.filter(harm => isSilence(harm) && holdsSlotFor(call, harm, history.calls))
  const unreachable = cuts.flatMap(cut => findUnreachable(call, cut, history.notes) ?? [])
  const excuse = (standing: Standing) => (span: Span) => ({ standing, ...withBacklog(span, call, history) })
  return [...held.map(excuse('silent holder')), ...unreachable.map(excuse('unreachable instance'))]
}

/** Lists the times in which a silent router may have borrowed the slot of a killed one, for all that others know. */
function listDoubts(call: Call, { harms }: Episode, history: History): Span[] {
  const isHolderKilled = harms.some(harm => !isSilence(harm) && holdsSlotFor(call, harm, history.calls))
  return isHolderKilled ? harms.filter(isSilence).map(harm => withBacklog(harm, call, history)) : []
}

function holdsSlotFor({ service }: Call, { router, fromMs, hadSingleSlot }: Harm, calls: readonly Call[]): boolean {
  const justBefore = { fromMs: fromMs - SLOT_IN_TRANSIT_MS, toMs: fromMs }
  const isClaim = (call: Call) => call.router === router && call.service === SINGLE_SLOT && overlaps(call, justBefore)
  return service === SINGLE_SLOT && (hadSingleSlot || calls.some(isClaim))
}

/** Returns the part of a cut in which the request was at an instance behind it, or no instance ran on this side. */
function findUnreachable(call: Call, cut: Cut, notes: readonly Note[]): Span | undefined {
  const own = notes.filter(({ service }) => service === call.service)
  const visits = own.filter(note => note.kind === 'request' && note.id === call.id)
  const [first, second] = visits
  if (first?.address === cut.address && first.atMs <= cut.fromMs)
    return { fromMs: cut.fromMs, toMs: second?.atMs ?? call.toMs }
  const stopped = new Set(own.flatMap(({ kind, atMs, pid }) => (kind === 'stopping' && atMs < cut.fromMs ? pid : [])))
  const starts = own.filter(({ kind, pid }) => kind === 'listening' && !stopped.has(pid))
  if (!starts.some(({ address }) => address === cut.address)) return undefined
  const toMs = Math.min(cut.toMs, ...starts.flatMap(({ address, atMs }) => (address === cut.address ? [] : atMs)))
  return toMs > cut.fromMs ? { fromMs: cut.fromMs, toMs } : undefined
}

/** Adds the time that one instance needs for the requests that have piled up. */
function withBacklog({ fromMs, toMs }: Span, call: Call, { calls, levels }: History): Span {
  const { name, workMs, workers } = serviceOf(call)
  const piled = calls.filter(other => other.service === name && other.fromMs < toMs && other.toMs > toMs)
  return { fromMs, toMs: toMs + Math.floor(piled.length / Math.min(workers, levels[name] ?? 1)) * workMs }
}

/** A request stops counting when the router that sent it is killed. Frozen and cut-off routers are living. */
function findExcesses(history: History): Violation[] {
  const harms = history.episodes.flatMap(episode => episode.harms)
  const kills = harms.filter(harm => !isSilence(harm))
  return history.notes.flatMap((note): Violation[] => {
    if (note.kind !== 'request') return []
    const { service, atMs } = note
    const living = note.inFlight.filter(
      ({ router, sinceMs }) =>
        !kills.some(kill => kill.router === router && sinceMs <= kill.fromMs + READ_LATE_MS && kill.fromMs <= atMs),
    )
    const level = history.levels[service] ?? 0
    if (living.length <= level) return []
    // A router learns only a moment after its silence that its lease has ended.
    const expired = harms.filter(harm => {
      const unaware = { fromMs: harm.fromMs + LEASE_MS, toMs: harm.toMs + FAULT_DELAY_MS_MAX }
      return isSilence(harm) && harm.toMs >= unaware.fromMs && overlaps(unaware, { fromMs: atMs, toMs: atMs })
    })
    const isDilemma = living.filter(({ router }) => !expired.some(harm => harm.router === router)).length <= level
    const detail = `in flight: ${living.map(({ id, router }) => `${id} from ${router}`).join(', ')}`
    return [
      { rule: 'over the level', service, during: titleAt(atMs, history), atMs, size: living.length, detail, isDilemma },
    ]
  })
}

/** Returns how much of a span the others cover together. */
function measureCovered(span: Span, others: readonly Span[]): number {
  let coveredMs = 0
  let reachedMs = span.fromMs
  for (const { fromMs, toMs } of others.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const endMs = Math.min(toMs, span.toMs)
    coveredMs += Math.max(0, endMs - Math.max(fromMs, reachedMs))
    reachedMs = Math.max(reachedMs, endMs)
  }
  return coveredMs
}

/** A killed router is not silent: its end can be proved. */
const isSilence = ({ kind }: Harm): boolean => kind !== 'killed'
const overlaps = (a: Span, b: Span): boolean => a.fromMs <= b.toMs && b.fromMs <= a.toMs
const serviceOf = (call: Call): Service => SERVICES.find(({ name }) => name === call.service) as Service
const titleAt = (atMs: number, { episodes }: History): string =>
  episodes.findLast(({ fromMs }) => fromMs <= atMs)?.title ?? 'the start'
