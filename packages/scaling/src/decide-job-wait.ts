/** Decides whether a single instance that must make way goes on serving, because it has a job (rules JW1 to JW6). */
import type { Millis } from '@waiter/base'
import { type BusyFacts, decideStay, saysBusy } from './decide-stay.ts'

export interface JobWaitInput {
  /** A scheduled call that runs on the instance, such as `POST /jobs/nightly`. */
  readonly call: string | undefined
  /** False while a router with such a call may not have reported to this leader. */
  readonly areCallsKnown: boolean
  /** Undefined without `busy-check`. */
  readonly busy: Omit<BusyFacts, 'deadlineMs'> | undefined
  /** True if the instance has said during this wait that it is busy. */
  readonly wasBusy: boolean
  /** How much longer requests that cannot go to the instance may be kept waiting. */
  readonly patienceMs: number
  readonly nowMs: Millis
}

export type JobWait =
  /** `name` completes the words "The instance waits for". */
  | { readonly kind: 'call' | 'busy'; readonly name: string; readonly asks: boolean }
  /** It is not known yet whether there is a job. */
  | { readonly kind: 'unknown'; readonly asks: boolean }

/** Returns undefined if the instance must drain now. With `asks`, a busy check is due. */
export function decideJobWait(input: JobWaitInput): JobWait | undefined {
  if (input.patienceMs <= 0) return undefined
  const busy = decideBusy(input)
  if (busy?.kind === 'busy') return busy
  const asks = busy?.asks ?? false
  if (input.call !== undefined) return { kind: 'call', name: `the scheduled call ${input.call}`, asks }
  return input.areCallsKnown ? busy : { kind: 'unknown', asks }
}

function decideBusy({ busy, wasBusy, nowMs }: JobWaitInput): JobWait | undefined {
  if (busy === undefined) return undefined
  const stay = decideStay({ busy: { ...busy, deadlineMs: Number.POSITIVE_INFINITY }, nowMs })
  if (stay.kind === 'stop') return undefined
  const { last, check } = busy
  if (last === undefined) return { kind: 'unknown', asks: stay.asks }
  // A version that fails every request fails its busy check too, and must not delay its repair for an hour.
  if (!(last.answer.kind === 'response' ? saysBusy(last.answer) : wasBusy)) return undefined
  const name = `the job that GET ${check.path.split('?', 1)[0]} reports, for at most ${check.maxSecs} s (busy-check)`
  return { kind: 'busy', name, asks: stay.asks }
}
