import type { Call } from '@waiter/status'
import { type ComponentChild, h } from 'preact'
import { card, clipped, notice } from '../parts/elements.ts'
import { count } from '../parts/format.ts'
import { usePolled } from '../state/requests.ts'

/** Each reading asks all routers. */
const CALLS_EVERY_MS = 10_000

/** Draws a token between its callers and its callees. A token without any gets no card. */
export function Calls({ name, cause }: { readonly name: string; readonly cause: string }): ComponentChild {
  type Overview = { readonly services: readonly { readonly name: string; readonly calls?: readonly Call[] }[] }
  const path = `/overview?${new URLSearchParams({ name, calls: 'true' })}`
  const row = usePolled<Overview>(path, CALLS_EVERY_MS, cause).value?.services[0]
  if (row?.calls === undefined || row.name !== name) return null
  const callers = row.calls.filter(({ caller }) => caller !== name)
  const callees = row.calls.filter(({ caller }) => caller === name)
  const side = (end: 'callee' | 'caller', label: string, calls: readonly Call[]): ComponentChild =>
    calls.length > 0 &&
    h(
      'ul',
      { class: `${end}s`, 'aria-label': label },
      calls.map(call => edge(call, end)),
    )
  return card(
    'Calls',
    h('small', { class: 'tools' }, 'The last minute'),
    h(
      'div',
      { class: 'graph' },
      side('caller', 'Callers', callers),
      h('b', { class: 'node own' }, clipped(name)),
      side('callee', 'Callees', callees),
    ),
    callees.map(({ wait }) => wait && notice('warn', wait.reason)),
  )
}

function edge(call: Call, end: 'callee' | 'caller'): ComponentChild {
  const { requests, errors, tag, wait } = call
  const versions = call[`${end}-versions`]
  const tone = (errors > 0 && 'bad') || (wait && 'warn') || (requests > 0 ? 'good' : 'quiet')
  const figures = [`${count(requests)}/min`, errors > 0 && `${count(errors)} failed`, wait && 'waits']
  return h(
    'li',
    { key: `${call[end]} ${tag}` },
    h('span', { class: `arrow ${tone}` }, h('span', null, [tag, ...figures].filter(Boolean).join(' · '))),
    h(
      'div',
      { class: 'node' },
      h('a', { href: `/?${new URLSearchParams({ service: call[end] })}` }, clipped(call[end])),
      versions.length > 0 && h('small', null, clipped(`version ${versions.join(', ')}`)),
    ),
  )
}
