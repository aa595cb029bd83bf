import type { TemporaryFilesNotice } from '@waiter/services/data'
import type { Finding, StatusRow, Suggestion } from '@waiter/status'
import { type ComponentChild, h } from 'preact'
import type { Parts } from '../../messages.ts'
import { card, notice, toneOf } from '../parts/elements.ts'
import { withoutTerminalCodes, withUrl } from '../parts/format.ts'
import { usePolled } from '../state/requests.ts'

/** Advice rests on a week of the record, so it changes slowly and is costly to compute. */
const ADVICE_EVERY_MS = 300_000
const FILES_EVERY_MS = 30_000

/** Shows the reason for a service's state, and each cause of trouble with its remedy. */
export function findings(status: StatusRow, explanation: NonNullable<Parts['explanation']>): ComponentChild {
  const { findings: [first, ...others] = [], advice, output } = explanation
  const main = { reason: status.reason, remedy: first?.remedy ?? advice, command: first?.command ?? null }
  if (!status['needs-attention'] && first === undefined && advice === null && output.length === 0)
    return h('p', { class: 'reason' }, status.reason)
  const tone = status['needs-attention'] ? toneOf(status) : 'busy'
  return [notice(tone, finding(main, output)), others.map(other => notice('warn', finding(other, [])))]
}

function finding({ reason, remedy, command }: Omit<Finding, 'cause'>, output: readonly string[]): ComponentChild {
  return h(
    'div',
    { class: 'finding' },
    h('b', null, reason),
    output.length > 0 && h('pre', null, withoutTerminalCodes(output.join('\n'))),
    remedy && h('p', null, remedy),
    command && commandLine(command),
  )
}

/**
 * Shows the changes that the record supports. A service without any gets no card.
 *
 * @param etag the token's version, so that advice goes away as soon as it is followed
 */
export function Advice({ name, etag }: { readonly name: string; readonly etag: string }): ComponentChild {
  const path = `/advice?${new URLSearchParams({ name })}`
  const suggestions =
    usePolled<{ suggestions: readonly Suggestion[] }>(path, ADVICE_EVERY_MS, etag).value?.suggestions ?? []
  if (suggestions.length === 0) return null
  const items = suggestions.map(({ summary, evidence, caution, command, edit }) =>
    h(
      'li',
      { class: 'finding' },
      h('b', null, summary),
      h('p', null, evidence),
      caution && h('p', { class: 'muted' }, caution),
      edit && h('p', null, edit),
      command && commandLine(command),
    ),
  )
  return card(
    'Advice',
    h('small', { class: 'tools' }, 'Waiter does not apply advice by itself.'),
    h('ol', { class: 'advice' }, items),
  )
}

/** Names the files that a token's application would lose. @param cause changes when an instance may have stopped */
export function TemporaryFiles({ name, cause }: { readonly name: string; readonly cause: string }): ComponentChild {
  type Overview = { readonly services: readonly { readonly 'temporary-files'?: TemporaryFilesNotice }[] }
  const { value } = usePolled<Overview>(`/overview?${new URLSearchParams({ name })}`, FILES_EVERY_MS, cause)
  const found = value?.services[0]?.['temporary-files']
  return found && notice('warn', finding({ reason: found.message, remedy: null, command: found.command }, []))
}

function commandLine(command: string): ComponentChild {
  return h('code', { class: 'command' }, withUrl(command, location.origin))
}
