import type { ExplainedInstance, StatusRow } from '@waiter/status'
import { type ComponentChild, h } from 'preact'
import type { Parts } from '../../messages.ts'
import { instanceTime } from '../history/instance-time.ts'
import { Plots, useHistory } from '../history/plots.ts'
import {
  badge,
  card,
  clipped,
  empty,
  moment,
  notice,
  scrolling,
  stateBadge,
  type Tone,
  table,
} from '../parts/elements.ts'
import { figure, figures } from '../parts/figures.ts'
import { age, ago, duration, NONE, shortId } from '../parts/format.ts'
import type { PageProps } from '../state/stream.ts'
import { Calls } from './calls.ts'
import { coldStarts } from './cold-starts.ts'
import { Advice, findings, TemporaryFiles } from './findings.ts'
import { Log } from './log.ts'
import { hostNames, settings } from './setup.ts'
import { Timeline } from './timeline.ts'
import { Versions } from './versions.ts'

type Loaded = Required<Pick<Parts, 'status' | 'explanation' | 'setup' | 'isOwn' | 'tagsMark' | 'time'>> &
  Pick<PageProps, 'query'>

const INSTANCE_TONES: Record<ExplainedInstance['state'], Tone> = {
  healthy: 'good',
  starting: 'busy',
  unhealthy: 'bad',
  stopping: 'quiet',
}

export function ServicePage({
  parts: { status, explanation, setup, isOwn = false, tagsMark = '', time },
  query,
}: PageProps): ComponentChild {
  if (status === undefined || explanation === undefined || setup === undefined || time === undefined) return null
  return h(Service, { status, explanation, setup, isOwn, tagsMark, time, query })
}

function Service({ status, explanation, setup, isOwn, tagsMark, time, query }: Loaded): ComponentChild {
  const { name, 'serving-version': serving, 'wanted-version': wanted } = status
  const { deployment } = explanation
  const subject = status.kind === 'token' ? 'token' : 'service-id'
  const history = useHistory({ [subject]: name }, query, deployment?.etag)
  const url = setup.hosts[0]?.url
  const isTroubled = status['needs-attention']
  // The key keeps the log's lines and filter when it moves.
  const log = h(Log, { key: 'log', subject, name })
  return [
    h(
      'div',
      { class: 'heading' },
      h('h1', null, h('bdi', null, name), ' ', stateBadge(status)),
      url && h('a', { href: url, target: '_blank', rel: 'noreferrer' }, clipped(url)),
    ),
    findings(status, explanation),
    isTroubled && log,
    deployment && isOwn && h(TemporaryFiles, { name, cause: `${deployment.etag} ${status.state}` }),
    facts(status, time),
    figures(status, figure('Median latency', duration(status['median-latency-ms'])), delayFigure(status)),
    deployment && h(Calls, { name, cause: `${deployment.etag} ${status.state}` }),
    h(Plots, { title: 'Statistics', history, query, sizes: setup.sizes }),
    !isTroubled && log,
    deployment && h(Advice, { name, etag: deployment.etag }),
    h(
      'div',
      { class: 'columns' },
      h(
        'div',
        null,
        card('Instance time', history.value && instanceTime(history.value)),
        h(Timeline, explanation),
        card('Current instances', instances(explanation.instances, time)),
        card('Cold starts', coldStarts(explanation['cold-starts'])),
      ),
      h(
        'div',
        null,
        deployment && h(Versions, { token: name, deployment, tagsMark, releases: setup.releases, mayChange: isOwn }),
        card(
          'Settings',
          serving &&
            wanted &&
            serving !== wanted &&
            notice('warn', `These belong to version ${wanted}, but version ${serving} serves.`),
          settings(setup, deployment && isOwn ? { token: name, etag: deployment.etag } : undefined),
        ),
        setup.hosts.length > 0 && card('Host names', hostNames(setup.hosts)),
      ),
    ),
  ]
}

function facts(status: StatusRow, nowMs: number): ComponentChild {
  const fact = (name: string, value: ComponentChild) =>
    h('div', null, h('dt', null, name), h('dd', null, value || NONE))
  const { standby, 'service-id': id } = status
  return h(
    'dl',
    { class: 'facts' },
    fact(
      status.degraded ? 'Running since' : 'In this state since',
      status.since && [moment(status.since), ` (${age(status.since, nowMs)})`],
    ),
    fact('Serving version', clipped(status['serving-version'] ?? NONE)),
    fact('Wanted version', clipped(status['wanted-version'] ?? NONE)),
    fact('Last request', ago(status['last-request'], nowMs)),
    standby && fact('On standby', clipped(`${standby.mem} MiB on ${standby.place}, for ${age(standby.since, nowMs)}`)),
    fact('Owner', clipped(status.owner)),
    fact('Service', id && h('a', { href: `/apps/${encodeURIComponent(id)}` }, clipped(id))),
  )
}

function instances(all: readonly ExplainedInstance[], nowMs: number): ComponentChild {
  if (all.length === 0) return empty('No instance runs.')
  return scrolling(
    table(all, one => one['instance-id'], [
      { title: 'Instance', cell: one => h('code', { title: one['instance-id'] }, shortId(one['instance-id'])) },
      { title: 'State', cell: one => badge(one.state, INSTANCE_TONES[one.state]) },
      { title: 'Version', class: 'version', cell: one => clipped(one.version) },
      {
        title: 'Address',
        class: 'wide',
        cell: one => `${one.host.includes(':') ? `[${one.host}]` : one.host}:${one.port}`,
      },
      { title: 'Age', class: 'number', cell: one => age(one.time, nowMs) },
    ]),
  )
}

function delayFigure({ 'median-delay-ms': medianMs, 'p99-delay-ms': p99Ms }: StatusRow): ComponentChild {
  return figure('Visitors wait', duration(medianMs ?? null), p99Ms !== undefined && `p99 ${duration(p99Ms)}`)
}
