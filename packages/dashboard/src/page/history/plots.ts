import type { DeploymentMark, HistoryPeriod, UsageHistory } from '@waiter/status'
import { type ComponentChild, h } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import type { Size } from '../../messages.ts'
import { lazy, moment, notice } from '../parts/elements.ts'
import { clock } from '../parts/format.ts'
import { changed, link, type Target } from '../state/address.ts'
import { type Polled, usePolled } from '../state/requests.ts'
import { type Chart, chartsOf, timesOf, withoutQuietStart } from './charts.ts'
import type { PlotProps } from './plot.ts'

const PERIODS: Readonly<Record<HistoryPeriod, { readonly label: string; readonly everyMs: number }>> = {
  '1h': { label: '1 hour', everyMs: 10_000 },
  '6h': { label: '6 hours', everyMs: 30_000 },
  '24h': { label: '24 hours', everyMs: 60_000 },
  '7d': { label: '7 days', everyMs: 60_000 },
}
const LISTED_DEPLOYMENTS_MAX = 4
const Plot = lazy(async () => (await import('./plot.ts')).Plot)

/** Returns the period that the user has chosen. Without one, the plots fit what has happened in the last hour. */
function periodOf(query: URLSearchParams): HistoryPeriod | undefined {
  const period = query.get('period') ?? ''
  return Object.hasOwn(PERIODS, period) ? (period as HistoryPeriod) : undefined
}

/**
 * Follows the record of a token, of a service or of all services, for the period that the address names.
 *
 * @param etag the token's version, so that a deployment is marked at once
 */
export function useHistory(subject: Target, query: URLSearchParams, etag?: string): Polled<UsageHistory> {
  const period = periodOf(query) ?? '1h'
  return usePolled(`/history?${new URLSearchParams({ ...subject, period })}`, PERIODS[period].everyMs, etag)
}

interface PlotsProps {
  readonly title: string
  readonly history: Polled<UsageHistory>
  readonly query: URLSearchParams
  /** Absent for the plots of all services. */
  readonly sizes?: readonly Size[]
}

/** Shows the plots on one time axis. Their legends give the values under the cursor, or else those of the period. */
export function Plots({ title, history: { value, problem }, query, sizes }: PlotsProps): ComponentChild {
  const chosen = periodOf(query)
  const history = useMemo(() => (value && chosen === undefined ? withoutQuietStart(value) : value), [value, chosen])
  const [pointed, onPoint] = useState<number | null>(null)
  const charts = useMemo(() => history && chartsOf(history, sizes), [history, JSON.stringify(sizes)])
  const times = useMemo(() => (history ? timesOf(history) : []), [history])
  const deployments = history?.deployments ?? []
  const periods = Object.entries({ '': { label: 'Auto' }, ...PERIODS }).map(([period, { label }]) =>
    link(changed({ period, page: query.get('page') ?? '' }), label, {
      'aria-current': period === (chosen ?? ''),
    }),
  )
  return h(
    'section',
    { class: 'card history', 'aria-label': 'Statistics' },
    h('h2', null, title),
    h('nav', { class: 'tools', 'aria-label': 'Period' }, periods),
    [problem, ...(history?.warnings ?? [])].map(text => text && notice('warn', text)),
    h(
      'div',
      { class: 'plots' },
      charts?.map(chart => panel({ chart, times, deployments, onPoint }, pointed)),
    ),
    deployments.length > 0 && listDeployments(deployments),
  )
}

function panel(props: PlotProps, pointed: number | null): ComponentChild {
  const { title, caption, lines, format, blank } = props.chart
  const time = pointed === null ? undefined : props.times[pointed]
  const legend = lines.map(({ label, colour, shape, values, summary }) =>
    h(
      'li',
      null,
      h('span', { class: `key ${colour} ${shape}` }),
      `${label} `,
      h('b', null, format(pointed === null ? summary : (values[pointed] ?? null))),
    ),
  )
  return h(
    'div',
    { key: title, class: 'panel' },
    h('h3', null, title),
    h('small', null, time === undefined ? caption : clock(time)),
    h('ul', { class: 'legend' }, legend),
    h('div', { class: 'plot', 'aria-hidden': true }, h(Plot, props)),
    isBlank(props.chart) && h('p', { class: 'blank' }, h('span', null, blank)),
  )
}

function isBlank({ lines }: Chart): boolean {
  return lines.every(({ shape, values }) => shape === 'limit' || values.every(value => value === null))
}

function listDeployments(deployments: readonly DeploymentMark[]): ComponentChild {
  const listed = deployments.slice(-LISTED_DEPLOYMENTS_MAX)
  const items = listed.map(({ time, version }, at) => [
    at > 0 && ', ',
    h('bdi', null, version ?? 'no version'),
    ' at ',
    moment(time),
  ])
  const earlier = deployments.length - listed.length
  return h(
    'small',
    { class: 'note' },
    'Dotted lines mark deployments: ',
    items,
    earlier > 0 && `, and ${earlier} earlier`,
    '.',
  )
}
