import type { EventKind, ExplainedDecision, ExplainedEvent, Explanation } from '@waiter/status'
import { type ComponentChild, h } from 'preact'
import { useState } from 'preact/hooks'
import { card, clipped, empty, moment, scrolling, type Tone } from '../parts/elements.ts'
import { shortId } from '../parts/format.ts'

type History = Pick<Explanation, 'decisions' | 'events'>
type Entry = ExplainedDecision | ExplainedEvent

const EVENTS: Record<EventKind, readonly [title: string, tone: Tone]> = {
  'service-started': ['Service started', 'good'],
  'service-stopped': ['Service stopped', 'quiet'],
  'instance-started': ['Instance started', 'quiet'],
  'instance-healthy': ['Instance is healthy', 'good'],
  'instance-unhealthy': ['Instance is unhealthy', 'warn'],
  'instance-stays': ['Instance stays', 'quiet'],
  'instance-stopped': ['Instance stopped', 'quiet'],
  'instance-failed': ['Instance failed', 'bad'],
  'standby-began': ['Went on standby', 'quiet'],
  'standby-ended': ['Left standby', 'good'],
  'took-over': ['Version took over', 'good'],
  withdrawn: ['Version was withdrawn', 'bad'],
}
/**
 * The routine event kinds, which the timeline hides by default. One scaling decision causes many such events, and they
 * would bury the decision itself.
 */
const ROUTINE: readonly EventKind[] = ['instance-started', 'instance-healthy', 'instance-stopped']

export function Timeline({ decisions, events }: History): ComponentChild {
  const [showsAll, setShowsAll] = useState(false)
  const entries = newestFirst({ decisions, events: events.filter(({ kind }) => showsAll || !ROUTINE.includes(kind)) })
  const toggle = h('input', { type: 'checkbox', checked: showsAll, onChange: () => setShowsAll(!showsAll) })
  return card(
    'Timeline',
    h('div', { class: 'tools' }, h('label', null, toggle, ' Every start and stop')),
    entries.length === 0
      ? empty('Nothing has happened recently.')
      : scrolling(h('ol', { class: 'timeline' }, entries.map(item))),
  )
}

function newestFirst({ decisions, events }: History): Entry[] {
  return [...decisions, ...events].sort((one, other) => Date.parse(other.time) - Date.parse(one.time))
}

function item(entry: Entry): ComponentChild {
  const isDecision = 'to' in entry
  // A leader of a later release may send event kinds that this page does not know.
  const [title, tone] = isDecision
    ? [`Scaled from ${entry.from} to ${entry.to}`, 'busy']
    : (EVENTS[entry.kind] ?? [entry.kind, 'quiet'])
  const instance = !isDecision && entry['instance-id'] ? `${shortId(entry['instance-id'])} · ` : ''
  return h(
    'li',
    { class: tone },
    moment(entry.time),
    h(
      'div',
      null,
      h('b', null, title),
      h('small', null, clipped(`${instance}version ${entry.version}`)),
      h('p', null, isDecision ? entry.reason : entry.cause),
    ),
  )
}
