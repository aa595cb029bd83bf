import { type ComponentChild, h } from 'preact'
import type { Listing } from '../../messages.ts'
import { card, lazy, type Tone } from './elements.ts'
import { count } from './format.ts'
import type { Sample } from './plot.ts'

const HISTORY_MS = 30 * 60_000
/** The plotted line is interrupted if two samples are further apart than this. */
const GAP_MS = 10_000
const PLOTS_MAX = 100

/** Caches the samples of recent plots, oldest plot first, so that they reappear when the user returns to a view. */
const histories = new Map<string, readonly Sample[]>()
const Plot = lazy(async () => (await import('./plot.ts')).Plot)

export interface TrendProps {
  /**
   * Identifies what the plot measures, such as one service. It is the key under which the plot's samples are cached.
   */
  readonly subject: string
  readonly title: string
  readonly time: number
  readonly lines: readonly { readonly label: string; readonly tone: Tone; readonly value: number | null }[]
  readonly format?: (value: number | null) => string
  /** The history from the leader, oldest first. It replaces the samples that the page has collected. */
  readonly past?: readonly Sample[]
}

/** Shows the current values, and a plot of all values received so far. */
export function Trend({ subject, title, time, lines, format = count, past = [] }: TrendProps): ComponentChild {
  const latest = { time, values: lines.map(line => line.value) }
  const seen = remember(`${subject} ${title}`, latest)
  const samples = past.length > 0 ? [...past.filter(sample => sample.time < time), latest] : seen
  const figures = lines.map(({ label, tone, value }) =>
    h('span', { class: tone }, h('b', null, format(value)), ` ${label}`),
  )
  return card(
    title,
    h('p', { class: 'figures' }, figures),
    h('div', { class: 'plot', 'aria-hidden': true }, h(Plot, { samples, lines, format })),
  )
}

function remember(key: string, sample: Sample): readonly Sample[] {
  const known = histories.get(key) ?? []
  const last = known.at(-1)
  if (last !== undefined && sample.time <= last.time) return known
  const gap = last !== undefined && sample.time - last.time > GAP_MS ? [{ time: last.time + 1, values: [] }] : []
  const samples = [...known, ...gap, sample].filter(({ time }) => sample.time - time <= HISTORY_MS)
  histories.delete(key)
  histories.set(key, samples)
  const [oldest = key] = histories.keys()
  if (histories.size > PLOTS_MAX) histories.delete(oldest)
  return samples
}

/** Shows the request trends of one service, or the totals of several. */
export function requestTrends(
  subject: string,
  time: number,
  load: Record<keyof Listing['totals'], number | null>,
): ComponentChild {
  return [
    h(Trend, {
      subject,
      title: 'Requests now',
      time,
      lines: [
        { label: 'running', tone: 'busy', value: load['running-requests'] },
        { label: 'waiting', tone: 'warn', value: load['waiting-requests'] },
      ],
    }),
    h(Trend, {
      subject,
      title: 'Requests in the last minute',
      time,
      lines: [
        { label: 'ended', tone: 'busy', value: load.requests },
        { label: 'failed', tone: 'bad', value: load.errors },
      ],
    }),
  ]
}
