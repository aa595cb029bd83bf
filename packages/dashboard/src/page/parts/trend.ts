import { type ComponentChild, h } from 'preact'
import type { Listing } from '../../messages.ts'
import { card, lazy, type Tone } from './elements.ts'
import { count } from './format.ts'
import type { Sample } from './plot.ts'

const HISTORY_MS = 30 * 60_000
/** After a longer silence the line has a gap. */
const GAP_MS = 10_000
const PLOTS_MAX = 100

/** The samples of recent plots, so that they are still there when the user comes back. The oldest plot is first. */
const histories = new Map<string, readonly Sample[]>()
const Plot = lazy(async () => (await import('./plot.ts')).Plot)

export interface TrendProps {
  /** Identifies what the values describe. */
  readonly subject: string
  readonly title: string
  readonly time: number
  readonly lines: readonly { readonly label: string; readonly tone: Tone; readonly value: number | null }[]
  readonly format?: (value: number | null) => string
  /** Values that the leader remembers, oldest first. They replace the page's own. */
  readonly past?: readonly Sample[]
}

/** Current values, and a plot of all values that it has been given. */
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

/** The requests of one service, or of many. */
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
