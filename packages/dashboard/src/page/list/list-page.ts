import { type ComponentChild, h } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import type { Filter, Listing } from '../../messages.ts'
import { Plots, useHistory } from '../history/plots.ts'
import { clipped, empty } from '../parts/elements.ts'
import { figure, figures } from '../parts/figures.ts'
import { count, withUrl } from '../parts/format.ts'
import { changed, go, link, withPeriod } from '../state/address.ts'
import type { PageProps } from '../state/stream.ts'
import { LostFiles } from './lost-files.ts'
import { serviceTable } from './service-table.ts'

/**
 * The debounce delay of the search box. Each search opens a new event stream, so the page waits for a pause in typing.
 */
const TYPING_MS = 150
const FILTERS: readonly (readonly [Filter, string])[] = [
  ['all', 'All'],
  ['attention', 'Need attention'],
  ['failing', 'Failing'],
  ['starting', 'Starting'],
  ['running', 'Running'],
  ['idle', 'Idle'],
]

export function ListPage({
  parts: { listing, rows, plotted = null, time },
  source,
  query,
  session,
}: PageProps): ComponentChild {
  if (listing === undefined || rows === undefined || time === undefined) return null
  const shown = new URLSearchParams(source)
  const isOwnOnly = !session.isAdministrator && query.get('owners') !== 'all'
  const toggleOwners = (): void => go(changed({ owners: isOwnOnly ? 'all' : '' }))
  const heading = h(
    'div',
    { class: 'heading' },
    h('h1', null, 'Services'),
    !session.isAdministrator &&
      h('label', null, h('input', { type: 'checkbox', checked: isOwnOnly, onChange: toggleOwners }), ' Only mine'),
    h(Search, { text: query.get('search') ?? '' }),
  )
  if (listing.counts.all === 0 && !shown.has('search')) return [heading, firstSteps(isOwnOnly)]
  const { all, idle } = listing.counts
  const names = [...rows.map(row => row.name), ...listing.collapsed.names]
  return [
    heading,
    names.length > 0 && h(LostFiles, { names, view: shown.toString() }),
    figures(listing.totals, figure('Active services', count(all - idle), `of ${count(all)}`)),
    h(
      'section',
      { class: 'card services' },
      filters(listing, query.get('filter') ?? 'all'),
      rows.length > 0 && serviceTable(rows, time, query.get('sort')),
      rows.length + listing.collapsed.count === 0 && empty('No service matches.'),
      listing.pages > 1 && pager(listing),
      listing.collapsed.count > 0 && idleServices(listing),
    ),
    h(ListPlots, { plotted, query }),
  ]
}

function ListPlots({
  plotted,
  query,
}: {
  readonly plotted: readonly string[] | null
  readonly query: URLSearchParams
}): ComponentChild {
  const history = useHistory(plotted === null ? {} : { token: plotted.join() }, query)
  const found = plotted?.length === 1 ? 'The service in this list' : `The ${plotted?.length} services in this list`
  return h(Plots, { title: plotted === null ? 'All services of the cluster' : found, history, query })
}

function Search({ text }: { readonly text: string }): ComponentChild {
  const input = useRef<HTMLInputElement>(null)
  const timer = useRef(0)
  useLayoutEffect(() => {
    // Do not overwrite the input if the user has typed more since the URL changed.
    if (input.current && timer.current === 0) input.current.value = text
  }, [text])
  useLayoutEffect(() => {
    const onKey = (event: KeyboardEvent): void => {
      if (event.key !== '/' || event.target === input.current) return
      event.preventDefault()
      input.current?.focus()
    }
    addEventListener('keydown', onKey)
    return () => {
      removeEventListener('keydown', onKey)
      clearTimeout(timer.current)
    }
  }, [])
  const onInput = (): void => {
    clearTimeout(timer.current)
    timer.current = setTimeout(() => {
      timer.current = 0
      go(changed({ search: input.current?.value ?? '' }), 'replaceState')
    }, TYPING_MS)
  }
  return h('input', {
    ref: input,
    type: 'search',
    placeholder: 'Search by name or owner ( / )',
    'aria-label': 'Search by name or owner',
    maxLength: 200,
    onInput,
  })
}

function filters({ counts }: Listing, current: string): ComponentChild {
  const links = FILTERS.map(([filter, label]) => {
    const isAlarming = counts[filter] > 0 && (filter === 'attention' || filter === 'failing')
    const content = [label, ' ', h('b', { class: isAlarming ? 'bad' : '' }, count(counts[filter]))]
    return link(changed({ filter: filter === 'all' ? '' : filter }), content, { 'aria-current': filter === current })
  })
  return h('nav', { class: 'filters', 'aria-label': 'Filter by state' }, links)
}

/** Lists the idle services by their names alone. */
function idleServices({ collapsed }: Listing): ComponentChild {
  const names = collapsed.names.map(name => h('li', { key: name }, link(withPeriod({ service: name }), clipped(name))))
  const more = collapsed.count - names.length
  return h(
    'details',
    { class: 'idle', open: true },
    h(
      'summary',
      null,
      h('b', null, collapsed.count === 1 ? '1 idle service' : `${count(collapsed.count)} idle services`),
      h('span', { class: 'muted' }, collapsed.count === 1 ? ' starts on request.' : ' start on request.'),
    ),
    h('ul', null, names, more > 0 && h('li', null, link(changed({ filter: 'idle' }), `and ${count(more)} more`))),
  )
}

function pager({ page, pages }: Listing): ComponentChild {
  const to = (other: number, label: string) => link(changed({ page: String(other) }), label, { class: 'button' })
  return h(
    'nav',
    { class: 'pager', 'aria-label': 'Pages of the list' },
    page > 1 && to(page - 1, 'Previous'),
    `Page ${page} of ${count(pages)}`,
    page < pages && to(page + 1, 'Next'),
  )
}

function firstSteps(isOwnOnly: boolean): ComponentChild {
  const commands = `curl -X POST '${location.origin}/token?token=hello' -d '
  {"cmd": "python3 -m http.server $PORT", "cpus": 0.1, "mem": 256,
   "version": "1", "health-check-url": "/"}'

curl -H 'x-waiter-token: hello' ${location.origin}/`
  return h(
    'section',
    { class: 'card' },
    empty(
      h('h2', null, isOwnOnly ? 'You have no services yet' : 'There are no services yet'),
      h('p', null, 'Deploy the folder of your application:'),
      h('pre', null, withUrl('waiter deploy', location.origin)),
      h('p', null, 'Or register a command under a name. The first request starts it.'),
      h('pre', null, commands),
    ),
  )
}
