import type { Millis } from '@waiter/base'
import { formatIsoTime } from '@waiter/services'
import {
  type DeploymentMark,
  HISTORY_COLUMNS,
  type HistoryColumns,
  type HistoryPeriod,
  type UsageHistory,
} from './usage-history.ts'

/** The limit on the tokens whose sum one question may ask for. */
export const HISTORY_TOKENS_MAX = 50

const PERIODS: Readonly<Record<HistoryPeriod, { readonly stepMs: number; readonly steps: number }>> = {
  '1h': { stepMs: 10_000, steps: 360 },
  '6h': { stepMs: 60_000, steps: 360 },
  '24h': { stepMs: 300_000, steps: 288 },
  '7d': { stepMs: 1_800_000, steps: 336 },
}

const COLUMNS = Object.keys(HISTORY_COLUMNS) as (keyof HistoryColumns)[]

/** A router's question to the leader. Without tokens and a service id, it asks for the sum of all services. */
export interface HistoryQuery {
  readonly period: HistoryPeriod
  readonly tokens?: readonly string[] | undefined
  readonly serviceId?: string | undefined
  /** Who asks. Users take turns. */
  readonly user?: string | undefined
}

export interface HistoryAxis {
  readonly period: HistoryPeriod
  readonly startMs: Millis
  readonly stepMs: number
  readonly steps: number
  readonly untilMs: Millis
}

/** Returns the steps of a period. They begin at multiples of their length, and the last one contains the present. */
export function axisOf(period: HistoryPeriod, nowMs: Millis): HistoryAxis {
  const { stepMs, steps } = PERIODS[period]
  return { period, startMs: (Math.floor(nowMs / stepMs) - steps + 1) * stepMs, stepMs, steps, untilMs: nowMs }
}

export function describeAxis(axis: HistoryAxis): Pick<UsageHistory, 'period' | 'start' | 'step-secs' | 'until'> {
  const [start, until] = [formatIsoTime(axis.startMs), formatIsoTime(Math.round(axis.untilMs))]
  return { period: axis.period, start, 'step-secs': axis.stepMs / 1_000, until }
}

/** Builds an object with one value for each column. */
export function mapColumns<Value>(compute: (name: keyof HistoryColumns) => Value): Record<keyof HistoryColumns, Value> {
  return Object.fromEntries(COLUMNS.map(name => [name, compute(name)])) as Record<keyof HistoryColumns, Value>
}

/** Returns the writes from `start` on that led to another service than the write before them, oldest first. */
export function findDeployments(writes: readonly DeploymentMark[], start: string): DeploymentMark[] {
  const byTime = new Map(writes.map(write => [write.time, write]))
  return [...byTime.values()]
    .sort((a, b) => (a.time < b.time ? -1 : 1))
    .filter((write, at, all) => write.time >= start && write['service-id'] !== all[at - 1]?.['service-id'])
}
