import type { StatusRow } from '@waiter/status'
import { type ComponentChild, h } from 'preact'
import type { SortKey } from '../../messages.ts'
import { type Column, clipped, stateBadge, type Tone, table, toneOf } from '../parts/elements.ts'
import { age, ago, count, duration, NONE } from '../parts/format.ts'
import { changed, link, withPeriod } from '../state/address.ts'

export function serviceTable(rows: readonly StatusRow[], nowMs: number, sort: string | null): ComponentChild {
  const sorter = (title: string, key: SortKey): ComponentChild =>
    link(changed({ sort: key === sort ? '' : key }), title, { 'aria-current': key === sort })
  const figure = (title: string, key: SortKey, tone?: Tone, format = count): Column<StatusRow> => ({
    title: sorter(title, key),
    class: key === 'running-requests' || key === 'median-latency-ms' ? 'number wide' : 'number',
    cell: row => h('span', { class: row[key] ? tone : 'muted' }, format(row[key] ?? null)),
  })
  return table(rows, row => row.name, [
    { title: 'Service', class: 'name', cell: nameCell },
    {
      title: 'State',
      class: 'state',
      // The time belongs to the state `running`, so it does not say how long a service has been degraded.
      cell: row => [
        stateBadge(row),
        row.since && !row.degraded && h('small', { title: row.since }, `for ${age(row.since, nowMs)}`),
      ],
    },
    { title: 'Version', class: 'version wide', cell: versionCell },
    figure('Delay p99', 'p99-delay-ms', undefined, duration),
    { title: sorter('Instances', 'instances'), class: 'number', cell: instancesCell },
    figure('Running', 'running-requests'),
    figure('Waiting', 'waiting-requests', 'warn'),
    figure('Req/min', 'requests'),
    figure('Errors', 'errors', 'bad'),
    figure('Median', 'median-latency-ms', undefined, duration),
    {
      title: 'Last request',
      class: 'last number wide muted',
      cell: row => ago(row['last-request'], nowMs),
    },
  ])
}

function nameCell(row: StatusRow): ComponentChild {
  const isTroubled = row['needs-attention'] || row.degraded
  return [
    link(withPeriod({ service: row.name }), clipped(row.name)),
    h('small', { class: isTroubled ? toneOf(row) : '' }, row.reason),
    row.remedy && h('small', null, row.remedy),
  ]
}

function versionCell({ 'serving-version': serving, 'wanted-version': wanted }: StatusRow): ComponentChild {
  const differs = serving !== null && wanted !== null && serving !== wanted
  return [clipped(serving ?? wanted ?? NONE), differs && h('small', { class: 'warn' }, clipped(`wanted: ${wanted}`))]
}

function instancesCell({ instances, 'wanted-instances': wanted, standby }: StatusRow): ComponentChild {
  return [
    h('span', { class: instances === 0 ? 'muted' : '' }, count(instances)),
    instances !== wanted && h('small', null, `${count(wanted)} wanted`),
    standby && h('small', null, `standby, ${count(standby.mem)} MiB`),
  ]
}
