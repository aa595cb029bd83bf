import type { UsageHistory } from '@waiter/status'
import { type ComponentChild, h } from 'preact'
import { empty, type Tone } from '../parts/elements.ts'
import { amount, clock, count, duration, span } from '../parts/format.ts'
import { instanceTimeOf } from './charts.ts'

/**
 * Compares the time that a service's instances ran with that of a fixed number of instances. The sentence compares with
 * one instance, because a single burst sets the peak, and would overstate the saving.
 */
export function instanceTime(history: UsageHistory): ComponentChild {
  const time = instanceTimeOf(history)
  if (time === undefined) return empty('No instance is recorded in this period.')
  const { sinceMs, spanSecs, usedSecs, peak } = time
  const fullSecs = Math.max(1, usedSecs, peak * spanSecs)
  const bar = (label: string, secs: number, tone: Tone): ComponentChild =>
    h(
      'li',
      null,
      label,
      h('div', { class: 'bar' }, h('span', { class: tone, style: { width: `${(100 * secs) / fullSecs}%` } })),
      h('b', null, span(secs)),
    )
  const ratio = Math.min(peak, usedSecs / Math.max(1, spanSecs))
  const [figure, rest] =
    ratio < 1.05 ? [`${amount(Math.min(100, 100 * ratio))} %`, ' of what'] : [`${amount(ratio)} times`, ' what']
  return h(
    'div',
    { class: 'instance-time' },
    h('p', null, 'The service used ', h('b', null, figure), `${rest} one instance would use if it ran all the time.`),
    h(
      'ol',
      null,
      bar('Used', usedSecs, 'good'),
      bar('Always 1', spanSecs, 'quiet'),
      peak > 1 && bar(`Always ${count(peak)}`, peak * spanSecs, 'quiet'),
    ),
    h(
      'small',
      null,
      `The bars cover the time since ${clock(sinceMs)}, when the first instance of this period ran. `,
      peak > 1 && `The service had at most ${count(peak)} instances at once. `,
      'Instances that start, stop or are on standby count as used. ',
      describeColdStarts(history),
    ),
  )
}

function describeColdStarts({ totals }: UsageHistory): string {
  const starts = totals['cold-starts']
  if (!starts) return ''
  const each = duration((1_000 * (totals['cold-start-seconds'] ?? 0)) / starts)
  const took = starts === 1 ? `One cold start took ${each}` : `${count(starts)} cold starts took ${each} on average`
  return `${took}, until an instance was healthy.`
}
