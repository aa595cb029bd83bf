import { describeOversize } from '@waiter/services'
import type { AdviceInput, Change } from './advice-input.ts'
import { listSteps, renderCount, renderSeconds, type Step, sumOf } from './steps.ts'

/** A peak above this share of `mem` is close to the limit. */
const CLOSE_SHARE = 0.9
/** The new `mem` is at least this multiple of the peak. Neither result is close to the limit or far above the peak. */
const RAISED_FACTOR = 1.5
const LOWERED_FACTOR = 2
const SIZE_MB_MIN = 128
/** A lower `mem` must save at least this much, and at least half. */
const SAVED_MB_MIN = 256
/** A build gets this much memory anyway. */
const BUILD_MEM_MIN = 1024
/** A low peak counts only after so much measured instance time, and so many requests. */
const MEASURED_SECS_MIN = 3_600
const REQUESTS_MIN = 100
/** The token's measurements must span this time, so that they include a daily job and the busiest hour. */
const SPAN_MS_MIN = 86_400_000

/** Compares `mem` with the week's peak. The peak only rises until it leaves the week, so this advice cannot flap. */
export function adviseMemory(input: AdviceInput, week: readonly Step[]): Change | undefined {
  const peakMb = peakOf(week)
  if (peakMb === 0) return undefined
  return peakMb >= input.effective.mem * CLOSE_SHARE ? raise(input, peakMb) : lower(input, week)
}

function peakOf(steps: readonly Step[]): number {
  return Math.ceil(Math.max(0, ...steps.map(step => step['mem-peak'])))
}

function raise({ effective, config }: AdviceInput, peakMb: number): Change | undefined {
  const { mem, cpus, 'run-as-user': user } = effective
  const wanted = Math.min(roundUp(peakMb * RAISED_FACTOR), config.constraints['mem']?.max ?? Number.POSITIVE_INFINITY)
  // Waiter would refuse a token that exceeds the cluster's limits.
  if (wanted <= mem || describeOversize({ cpus, mem: wanted }, user, config.resourceLimits) !== undefined)
    return undefined
  return {
    kind: 'raise-mem',
    summary: `Raise mem from ${mem} to ${wanted} MiB.`,
    evidence: `An instance has used ${peakMb} MiB, which is ${Math.round((100 * peakMb) / mem)} % of mem. An instance that needs more than mem is killed.`,
    caution: 'If the program leaks memory, or sizes its heap by the limit, it will fill the new limit too.',
    key: 'mem',
    value: wanted,
  }
}

/** Earlier versions count too, because the latest one may not yet have met the work that caused their peak. */
function lower({ effective, record, tokenWeek }: AdviceInput, week: readonly Step[]): Change | undefined {
  const { mem } = effective
  const measured = listSteps(tokenWeek).filter(step => step['measured-seconds'] > 0)
  const spanMs = (measured.at(-1)?.atMs ?? 0) - (measured[0]?.atMs ?? 0)
  const peakMb = peakOf([...week, ...measured])
  const wanted = roundUp(peakMb * LOWERED_FACTOR)
  const [measuredSecs, requests] = [sumOf(week, 'measured-seconds'), sumOf(week, 'requests')]
  if (spanMs < SPAN_MS_MIN || measuredSecs < MEASURED_SECS_MIN || requests < REQUESTS_MIN) return undefined
  if (wanted > mem / 2 || mem - wanted < SAVED_MB_MIN) return undefined
  return {
    kind: 'lower-mem',
    summary: `Lower mem from ${mem} to ${wanted} MiB.`,
    evidence:
      `The highest use that was measured within ${renderSeconds(spanMs / 1_000)} is ${peakMb} MiB, and each instance ` +
      `reserves ${mem} MiB. This version has served ${renderCount(requests)} requests in ` +
      `${renderSeconds(measuredSecs)} of instance time.`,
    caution:
      'An instance that needs more than mem is killed. Keep more for a rare job, for short-lived child processes, or as a cache of large files.',
    key: 'mem',
    value: wanted,
    edit:
      record.release !== undefined && mem > BUILD_MEM_MIN
        ? `mem also raises the build's limit; build-mem: ${mem} keeps that limit.`
        : undefined,
  }
}

/** Rounds up to a power of two, or to one and a half times one. */
function roundUp(mb: number): number {
  const power = 2 ** Math.ceil(Math.log2(Math.max(mb, SIZE_MB_MIN)))
  return power > SIZE_MB_MIN && mb <= power * 0.75 ? power * 0.75 : power
}
