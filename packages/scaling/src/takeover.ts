import { countOf } from '@waiter/base'
import type { ScaleSpec } from './scaling-policy.ts'

export interface SuccessorSizeInput {
  /** The version that currently serves the traffic. */
  readonly predecessor: {
    /** The unrounded number of instances that the version's scaling policy currently wants. */
    readonly target: number
    readonly outstanding: number
    readonly spec: ScaleSpec
  }
  readonly successor: ScaleSpec
  /** The share of the load that moves to the new version, from 0 to 1. */
  readonly share: number
}

/** Returns how many instances a new version needs to serve the old version's current load (rules N1 to N3). */
export function computeSuccessorSize({ predecessor, successor, share }: SuccessorSizeInput): number {
  const { spec } = predecessor
  // Free slots are no load. One instance with 250 of them must not become 250 instances with one.
  const slots = Math.min(spec.concurrencyLevel, successor.concurrencyLevel)
  const requests = Math.max(predecessor.outstanding, (predecessor.target * slots) / spec.scaleFactor)
  const wanted = Math.ceil((requests * share * successor.scaleFactor) / successor.concurrencyLevel - 1e-9)
  return Math.max(successor.minInstances, Math.min(successor.maxInstances, wanted))
}

export interface TakeoverConfig {
  /** The share of the wanted instances that must be healthy, within (0, 1]. */
  readonly fraction: number
  /** After this long, a healthy version takes over even if it has not reached the required size. */
  readonly timeoutMs: number
}

export const DEFAULT_TAKEOVER: TakeoverConfig = { fraction: 0.9, timeoutMs: 60_000 }

export interface TakeoverInput {
  readonly healthy: number
  readonly wanted: number
  /** Since when the new version has had a healthy instance, or null if it has none. */
  readonly healthySinceMs: number | null
  readonly config: TakeoverConfig
  readonly nowMs: number
}

export type TakeoverDecision =
  | { readonly kind: 'wait'; readonly untilMs: number; readonly reason: string }
  | { readonly kind: 'take-over'; readonly reason: string }

/** Decides whether traffic may move to the new version (rules N4 to N6). */
export function decideTakeover({ healthy, wanted, healthySinceMs, config, nowMs }: TakeoverInput): TakeoverDecision {
  const enough = Math.max(1, Math.ceil(wanted * config.fraction))
  const numbers = `${healthy} of ${countOf(wanted, 'instance')} ${healthy === 1 || wanted === 1 ? 'is' : 'are'} healthy`
  const needed = `${enough} ${enough === 1 ? 'is' : 'are'} needed`
  if (healthy >= enough) return { kind: 'take-over', reason: `${numbers}; that is enough.` }
  if (healthySinceMs === null || healthy === 0)
    return { kind: 'wait', untilMs: Number.POSITIVE_INFINITY, reason: `${numbers}; ${needed}.` }
  const untilMs = healthySinceMs + config.timeoutMs
  if (nowMs >= untilMs)
    return { kind: 'take-over', reason: `${numbers}, and it has been waited for long enough (${config.timeoutMs} ms).` }
  return { kind: 'wait', untilMs, reason: `${numbers}; ${needed}.` }
}
