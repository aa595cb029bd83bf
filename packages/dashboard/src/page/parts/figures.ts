import { type ComponentChild, h } from 'preact'
import type { Listing } from '../../messages.ts'
import type { Tone } from './elements.ts'
import { amount, count } from './format.ts'

export function figure(name: string, value: string, note?: string | false, tone?: Tone): ComponentChild {
  return h(
    'div',
    null,
    h('dt', null, name),
    h('dd', null, h('b', { class: tone }, value), note && h('small', null, note)),
  )
}

/** Shows the present load of one service, or the totals of several. */
export function figures(
  load: Record<keyof Listing['totals'], number | null> & { readonly 'wanted-instances'?: number },
  last: ComponentChild,
  first?: ComponentChild,
): ComponentChild {
  const { instances, 'wanted-instances': wanted = instances, 'waiting-requests': waiting, requests, errors } = load
  const share = requests && errors ? `${amount((100 * errors) / requests)} %` : false
  return h(
    'dl',
    { class: 'figures' },
    first,
    figure('Instances', count(instances), wanted !== instances && `(${count(wanted)} wanted)`),
    figure('Running requests', count(load['running-requests'])),
    figure('Waiting requests', count(waiting), false, waiting ? 'warn' : undefined),
    figure('Requests/min', count(requests)),
    figure('Errors/min', count(errors), share, errors ? 'bad' : undefined),
    last,
  )
}
