import type { Millis } from '@waiter/base'
import { parseIsoTime } from '@waiter/services'
import type { HistoryColumns } from '../reports/usage-history.ts'
import type { UsageRecord } from './advice-input.ts'

/** One step of a record, in which unknown values are 0. `measured-seconds` tells whether memory and CPU are known. */
export type Step = { readonly [Name in keyof HistoryColumns]: number } & { readonly atMs: Millis }

export function listSteps({ start, 'step-secs': stepSecs, columns }: UsageRecord): readonly Step[] {
  const startMs = parseIsoTime(start) ?? 0
  const named = Object.entries(columns)
  return columns.requests.map((_, at) => ({
    ...(Object.fromEntries(named.map(([name, values]) => [name, values[at] ?? 0])) as Omit<Step, 'atMs'>),
    atMs: startMs + at * stepSecs * 1_000,
  }))
}

export function sumOf(steps: readonly Step[], name: keyof HistoryColumns): number {
  return steps.reduce((sum, step) => sum + step[name], 0)
}

/**
 * Replays a record, so that advice does not flap although nothing is stored. Advice begins when the steps so far clearly
 * support it (`true`), ends when they clearly do not (`false`), and otherwise stays as it was.
 */
export function holdsAfter(steps: readonly Step[], judge: (soFar: readonly Step[]) => boolean | undefined): boolean {
  for (let count = steps.length; count > 0; count--) {
    const verdict = judge(steps.slice(0, count))
    if (verdict !== undefined) return verdict
  }
  return false
}

/** Renders a duration for a sentence, such as `40 s`, `12 minutes` or `3.5 hours`. */
export function renderSeconds(seconds: number): string {
  if (seconds < 120) return `${Number(seconds.toFixed(seconds < 4 ? 1 : 0))} s`
  if (seconds < 7_200) return `${Math.round(seconds / 60)} minutes`
  return `${Number((seconds / 3_600).toFixed(seconds < 36_000 ? 1 : 0))} hours`
}

export function renderCount(count: number): string {
  return Math.round(count).toLocaleString('en-US')
}
