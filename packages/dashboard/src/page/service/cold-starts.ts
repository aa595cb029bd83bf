import type { ColdStartPhase, ExplainedColdStart } from '@waiter/status'
import { type ComponentChild, h } from 'preact'
import { badge, empty, moment, scrolling, type Tone } from '../parts/elements.ts'
import { duration } from '../parts/format.ts'

const TONES: Record<ColdStartPhase, Tone> = {
  schedule: 'warn',
  retry: 'bad',
  start: 'busy',
  route: 'good',
  'first-answer': 'warn',
}

/** The statistics end a cold start before these phases, and so does the figure beside each bar. */
const AFTER_HEALTHY: readonly ColdStartPhase[] = ['route', 'first-answer']

/** One bar for each cold start, divided into its phases. All bars have the same scale. */
export function coldStarts(starts: readonly ExplainedColdStart[]): ComponentChild {
  if (starts.length === 0) return empty('No cold start has ended recently.')
  const longestMs = Math.max(1, ...starts.map(start => start['total-ms']))
  const items = starts.map(({ time, phases, 'total-ms': totalMs }) => {
    const laterMs = phases.reduce((sum, { phase, ms }) => (AFTER_HEALTHY.includes(phase) ? sum + ms : sum), 0)
    const pieces = phases.map(({ phase, ms }) =>
      h('span', { class: TONES[phase], style: { width: `${(100 * ms) / longestMs}%` } }),
    )
    const labels = phases.map(({ phase, ms }) =>
      badge(`${AFTER_HEALTHY.includes(phase) ? 'then ' : ''}${phase} ${duration(ms)}`, TONES[phase]),
    )
    return h(
      'li',
      null,
      moment(time),
      h('div', { class: 'bar' }, pieces),
      h('b', { title: 'Until an instance was healthy' }, duration(totalMs - laterMs)),
      h('small', null, labels),
    )
  })
  return scrolling(h('ol', { class: 'cold-starts' }, items))
}
