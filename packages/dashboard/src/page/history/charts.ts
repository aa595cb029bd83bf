// Turns a service's record into the lines of its plots. The file uses nothing of the browser.
import type { HistoryColumn, UsageHistory } from '@waiter/status'
import type { Size } from '../../messages.ts'
import { amount, count, duration, memory } from '../parts/format.ts'

/** The rate of an incomplete step is plotted once the step has lasted this long. Earlier, it is mostly noise. */
const RATE_SECS_MIN = 5
/** A fitted period is at least this long, so that its axis has labels. */
const FITTED_SECS_MIN = 120

export interface Line {
  readonly label: string
  /** The name of a colour in `base.css`. */
  readonly colour: 'busy' | 'good' | 'amber' | 'bad' | 'violet' | 'quiet'
  /** `bursts` are left out where they are 0, so that they do not cover other lines. */
  readonly shape: 'area' | 'bursts' | 'line' | 'steps' | 'limit'
  readonly values: HistoryColumn
  /** The figure for the whole period. */
  readonly summary: number | null
}

export interface Chart {
  readonly title: string
  /** Says what the summaries of the lines are. */
  readonly caption: string
  readonly lines: readonly Line[]
  readonly format: (value: number | null) => string
  /** The least height of the axis. If it is 1 or more, the axis has only whole numbers. */
  readonly topMin: number
  /** The text in place of a plot without any value. */
  readonly blank: string
}

/** Returns the start of each step, in milliseconds since the epoch. */
export function timesOf({ start, 'step-secs': stepSecs, columns }: UsageHistory): readonly number[] {
  const startMs = Date.parse(start)
  return columns.requests.map((_, at) => startMs + at * stepSecs * 1_000)
}

/** Returns the seconds of each step that have passed. */
export function lengthsOf(history: UsageHistory): readonly number[] {
  const untilMs = Date.parse(history.until)
  return timesOf(history).map(time => Math.max(0, Math.min(history['step-secs'], (untilMs - time) / 1_000)))
}

/** Leaves out the steps before the first deployment, request or instance, but for one from which the lines rise. */
export function withoutQuietStart(history: UsageHistory): UsageHistory {
  const { columns, deployments, 'step-secs': stepSecs } = history
  const times = timesOf(history)
  const deployedMs = Date.parse(deployments[0]?.time ?? '')
  const first = times.findIndex(
    (time, at) =>
      deployedMs < time + stepSecs * 1_000 || columns.requests[at] || columns.waiting[at] || columns.instances[at],
  )
  const cut = Math.min(first, times.length - FITTED_SECS_MIN / stepSecs) - 1
  if (cut <= 0) return history
  const kept = Object.entries(columns).map(([name, values]) => [name, values.slice(cut)])
  return { ...history, start: new Date(times[cut]!).toISOString(), columns: Object.fromEntries(kept) }
}

/** @param sizes the service's `mem` and `cpus`, newest first. Without them, the plots add up all instances. */
export function chartsOf(history: UsageHistory, sizes?: readonly Size[]): readonly Chart[] {
  const { columns, totals } = history
  type Name = keyof typeof columns
  const line = (label: string, name: Name, colour: Line['colour'], shape: Line['shape']): Line => ({
    label,
    colour,
    shape,
    values: columns[name],
    summary: totals[name],
  })
  const perMinute = (one: Line): Line => {
    const values = perSecond(history, one.values, 60)
    return { ...one, values, summary: highestOf(values) }
  }
  const counts = { format: amount, topMin: 2, blank: 'Nothing is recorded.' }
  return [
    waitChart(history),
    {
      ...counts,
      title: 'Requests per minute',
      caption: totals.requests ? `highest; ${amount(totals.requests)} in total` : 'highest',
      lines: [
        line('all', 'requests', 'busy', 'area'),
        line('4xx', 'client-errors', 'violet', 'bursts'),
        line('errors', 'errors', 'bad', 'bursts'),
        line('refused', 'refused', 'amber', 'bursts'),
      ].map(perMinute),
    },
    {
      title: 'Latency',
      caption: 'without the queue',
      format: duration,
      topMin: 2,
      blank: 'No answer is recorded.',
      lines: [
        line('p50', 'p50-ms', 'busy', 'line'),
        line('p95', 'p95-ms', 'violet', 'line'),
        line('p99', 'p99-ms', 'amber', 'line'),
      ],
    },
    {
      ...counts,
      title: 'Waiting requests',
      caption: 'highest',
      lines: [line(sizes ? 'queue' : 'longest queue', 'waiting', 'amber', 'steps')],
    },
    {
      ...counts,
      format: count,
      title: 'Instances',
      caption: 'highest',
      lines: [line('instances', 'instances', 'good', 'steps')],
    },
    ...resourceCharts(history, sizes),
  ]
}

function waitChart({ columns, totals }: UsageHistory): Chart {
  const mean = (secs: keyof typeof columns, per: keyof typeof columns): Pick<Line, 'values' | 'summary'> => ({
    values: meansOf(columns[secs], columns[per]),
    summary: meansOf([totals[secs]], [totals[per]])[0] ?? null,
  })
  return {
    title: 'Wait for an instance',
    caption: 'mean',
    format: duration,
    topMin: 2,
    blank: 'No request is recorded.',
    lines: [
      { label: 'all requests', colour: 'amber', shape: 'line', ...mean('waiting-seconds', 'requests') },
      { label: 'cold starts', colour: 'violet', shape: 'line', ...mean('cold-start-seconds', 'cold-starts') },
    ],
  }
}

/** Returns the milliseconds for each counted thing. Time in a step in which none ended belongs to those that end next. */
function meansOf(seconds: HistoryColumn, counts: HistoryColumn): HistoryColumn {
  let carriedSecs = 0
  return counts.map((ended, at) => {
    const secs = carriedSecs + (seconds[at] ?? 0)
    // If the waiting stops and nothing has ended, the clients have left.
    carriedSecs = ended || !seconds[at] ? 0 : secs
    return ended ? (1_000 * secs) / ended : null
  })
}

function resourceCharts(history: UsageHistory, sizes: readonly Size[] | undefined): readonly Chart[] {
  const { columns, totals } = history
  const common = { blank: 'Nothing was measured.' }
  const mem = { ...common, format: memory, topMin: 8 }
  const cpu = { ...common, format: amount, topMin: 0.02 }
  const line = (label: string, values: HistoryColumn, colour: Line['colour'], shape: Line['shape']): Line => ({
    label,
    colour,
    shape,
    values,
    summary: highestOf(values),
  })
  if (sizes === undefined) {
    const instances = perSecond(history, columns['instance-seconds'], 1)
    const ofAll = (each: HistoryColumn): HistoryColumn =>
      instances.map((mean, at) => (mean === 0 ? 0 : multiply(mean, each[at])))
    // Instances without traffic are not measured, and count as if they were like the others.
    const caption = 'highest, estimated'
    return [
      { ...mem, caption, title: 'Memory', lines: [line('in use', ofAll(columns.mem), 'busy', 'area')] },
      { ...cpu, caption, title: 'CPU', lines: [line('cores', ofAll(columns.cpus), 'busy', 'area')] },
    ]
  }
  const limit = (name: 'mem' | 'cpus'): Line => {
    const values = sizesAt(history, sizes).map(size => size?.[name] ?? null)
    return { label: name, colour: 'quiet', shape: 'limit', values, summary: sizes[0]?.[name] ?? null }
  }
  return [
    {
      ...mem,
      title: 'Memory per instance',
      caption: 'of the period',
      lines: [
        { ...line('mean', columns.mem, 'busy', 'area'), summary: totals.mem },
        line('peak', columns['mem-peak'], 'violet', 'line'),
        limit('mem'),
      ],
    },
    {
      ...cpu,
      title: 'CPU per instance',
      caption: 'mean',
      lines: [{ ...line('cores', columns.cpus, 'busy', 'area'), summary: totals.cpus }, limit('cpus')],
    },
  ]
}

/** Returns the size that the token had at the end of each step. */
function sizesAt(history: UsageHistory, sizes: readonly Size[]): readonly (Size | undefined)[] {
  const stepMs = history['step-secs'] * 1_000
  const known = timesOf(history).map(time => sizes.find(({ sinceMs }) => sinceMs < time + stepMs))
  // The oldest size is drawn back to the start, unless instances of a forgotten version ran there.
  const hasForgotten = known.some((size, at) => size === undefined && history.columns.instances[at])
  return hasForgotten ? known : known.map(size => size ?? sizes.at(-1))
}

function highestOf(values: HistoryColumn): number | null {
  return values.reduce((most, value) => (value === null ? most : Math.max(most ?? 0, value)), null)
}

function perSecond(history: UsageHistory, values: HistoryColumn, factor: number): HistoryColumn {
  return lengthsOf(history).map((secs, at) => (secs < RATE_SECS_MIN ? null : multiply(values[at], factor / secs)))
}

function multiply(one: number | null | undefined, other: number | null | undefined): number | null {
  return typeof one === 'number' && typeof other === 'number' ? one * other : null
}

/** The instance time of a service, from its first instance in the period until the present. */
export interface InstanceTime {
  readonly sinceMs: number
  /** The recorded seconds since then. One instance that runs all the time uses this many. */
  readonly spanSecs: number
  readonly usedSecs: number
  readonly peak: number
}

/** Returns undefined if no instance ran. The time before the first one is left out, as the token may be younger. */
export function instanceTimeOf(history: UsageHistory): InstanceTime | undefined {
  const used = history.columns['instance-seconds']
  const first = used.findIndex(secs => (secs ?? 0) > 0)
  const sinceMs = timesOf(history)[first]
  if (sinceMs === undefined) return undefined
  const spanSecs = lengthsOf(history).reduce((sum, secs, at) => (at < first || used[at] === null ? sum : sum + secs), 0)
  const { 'instance-seconds': usedSecs, instances: peak } = history.totals
  return { sinceMs, spanSecs, usedSecs: usedSecs ?? 0, peak: Math.max(1, peak ?? 0) }
}
