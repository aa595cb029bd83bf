import type { ExplainedInstance, StatusRow } from '@waiter/services/status'
import { type ComponentChild, h } from 'preact'
import type { Parts } from '../../messages.ts'
import { badge, card, clipped, empty, moment, notice, scrolling, type Tone, table, toneOf } from '../parts/elements.ts'
import { age, ago, duration, NONE, shortId, withoutTerminalCodes } from '../parts/format.ts'
import { requestTrends, Trend } from '../parts/trend.ts'
import type { PageProps } from '../state/stream.ts'
import { coldStarts } from './cold-starts.ts'
import { Log } from './log.ts'
import { instanceHistory, Timeline } from './timeline.ts'
import { Versions } from './versions.ts'

type Explanation = NonNullable<Parts['explanation']>

const INSTANCE_TONES: Record<ExplainedInstance['state'], Tone> = {
  healthy: 'good',
  starting: 'busy',
  unhealthy: 'bad',
  stopping: 'quiet',
}

export function ServicePage({ parts: { status, explanation, url, isOwn = false, time } }: PageProps): ComponentChild {
  if (status === undefined || explanation === undefined || time === undefined) return null
  const { deployment } = explanation
  return [
    h(
      'div',
      { class: 'heading' },
      h('h1', null, h('bdi', null, status.name), ' ', badge(status.state, toneOf(status))),
      url && h('a', { href: url, target: '_blank', rel: 'noreferrer' }, clipped(url)),
    ),
    reason(status, explanation),
    facts(status, time),
    trends(status, explanation, time),
    h(
      'div',
      { class: 'columns' },
      h(Timeline, explanation),

      deployment && h(Versions, { token: status.name, deployment, mayChange: isOwn }),
      card('Current instances', instances(explanation.instances, time)),
      card('Cold starts', coldStarts(explanation['cold-starts'])),
    ),
    h(Log, { subject: status.kind === 'token' ? 'token' : 'service-id', name: status.name }),
  ]
}

function reason(status: StatusRow, { advice, output }: Explanation): ComponentChild {
  return notice(
    status['needs-attention'] ? toneOf(status) : 'quiet',
    h('p', null, status.reason),
    output.length > 0 && h('pre', null, withoutTerminalCodes(output.join('\n'))),
    advice && h('p', { class: 'muted' }, advice),
  )
}

function facts(status: StatusRow, nowMs: number): ComponentChild {
  const fact = (name: string, value: ComponentChild) =>
    h('div', null, h('dt', null, name), h('dd', null, value || NONE))
  const { standby, 'service-id': id } = status
  return h(
    'dl',
    { class: 'facts' },
    fact('In this state since', status.since && [moment(status.since), ` (${age(status.since, nowMs)})`]),
    fact('Serving version', clipped(status['serving-version'] ?? NONE)),
    fact('Wanted version', clipped(status['wanted-version'] ?? NONE)),
    fact('Last request', ago(status['last-request'], nowMs)),
    standby && fact('On standby', clipped(`${standby.mem} MiB on ${standby.place}, for ${age(standby.since, nowMs)}`)),
    fact('Owner', clipped(status.owner)),
    fact('Service', id && h('a', { href: `/apps/${encodeURIComponent(id)}` }, clipped(id))),
  )
}

function trends(status: StatusRow, explanation: Explanation, time: number): ComponentChild {
  const subject = `service ${status.name}`
  return h(
    'div',
    { class: 'trends' },
    h(Trend, {
      subject,
      title: 'Instances',
      time,
      past: instanceHistory(explanation, status['service-id']),
      lines: [
        { label: 'healthy', tone: 'good', value: status.instances },
        { label: 'wanted', tone: 'quiet', value: status['wanted-instances'] },
      ],
    }),
    requestTrends(subject, time, status),
    h(Trend, {
      subject,
      title: 'Latency',
      time,
      format: duration,
      lines: [{ label: 'median', tone: 'busy', value: status['median-latency-ms'] }],
    }),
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
