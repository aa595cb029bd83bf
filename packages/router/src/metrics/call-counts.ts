import { BoundedMap } from '@waiter/base'
import type { CountedCalls, Descriptor } from '@waiter/services'

/** The limit on the pairs of a calling and a called version whose calls a router counts. */
export const CALL_PAIRS_MAX = 10_000
/** A shorter wait for an instance does not make a caller slow. */
const NOTABLE_WAIT_MS = 250
/** The counts cover the last minute, in steps. */
const STEP_MS = 10_000
const STEPS = 6

/** The service that has sent a request. Only a link names its token. */
export interface CallingService {
  readonly serviceId: string
  readonly caller?: string
}

export type WaitCause = 'starting' | 'full'
type Pair = Pick<CountedCalls, 'callerId' | 'caller' | 'callee' | 'tag' | 'version'>
type Step = Record<Exclude<keyof CountedCalls, keyof Pair>, number> & { readonly at: number }

/** Counts the calls between services. */
export class CallCounts {
  readonly #pairs = new BoundedMap<string, { readonly pair: Pair; readonly steps: Step[] }>(CALL_PAIRS_MAX)

  /** Counts a call that has ended. */
  note(from: CallingService, to: Descriptor, end: CallEnd, nowMs: number): void {
    const key = `${from.serviceId} ${to.serviceId} ${to.tokens[0]?.token} ${to.discovery.version?.selector}`
    let steps = this.#pairs.get(key)?.steps
    if (steps === undefined) {
      steps = []
      this.#pairs.set(key, { pair: pairOf(from, to), steps })
    }
    const at = Math.floor(nowMs / STEP_MS)
    if (steps.at(-1)?.at !== at && steps.push(emptyStep(at)) > STEPS) steps.shift()
    const step = steps.at(-1)!
    step.requests += 1
    if (end.isError) step.errors += 1
    noteWait(step, end.cause, end.waitedMs)
  }

  /** Lists the counts of the last minute, with an entry for each step of a pair. */
  list(nowMs: number): readonly CountedCalls[] {
    return [...this.#pairs].flatMap(([key, { pair, steps }]) => {
      const recent = steps.filter(({ at }) => at > Math.floor(nowMs / STEP_MS) - STEPS)
      if (recent.length === 0) this.#pairs.delete(key)
      return recent.map(({ at: _, ...counts }) => ({ ...pair, ...counts }))
    })
  }
}

interface CallEnd {
  readonly isError: boolean
  /** Undefined if the call got an instance at once. */
  readonly cause: WaitCause | undefined
  readonly waitedMs: number
}

/** Describes a call that still waits for an instance. */
export function countWaiting(from: CallingService, to: Descriptor, cause: WaitCause, waitedMs: number): CountedCalls {
  const step = emptyStep(0)
  noteWait(step, cause, waitedMs)
  return { ...pairOf(from, to), ...step }
}

function pairOf(
  { serviceId, caller }: CallingService,
  { tokens, serviceId: id, discovery, effective }: Descriptor,
): Pair {
  const callee = tokens[0]?.token ?? id
  return { callerId: serviceId, caller, callee, tag: discovery.version?.selector, version: effective.version ?? '' }
}

function emptyStep(at: number): Step {
  return { at, requests: 0, errors: 0, starting: 0, full: 0, waitMsMax: 0 }
}

function noteWait(step: Step, cause: WaitCause | undefined, waitedMs: number): void {
  if (cause === undefined || waitedMs < NOTABLE_WAIT_MS) return
  step[cause] += 1
  step.waitMsMax = Math.max(step.waitMsMax, Math.round(waitedMs))
}
