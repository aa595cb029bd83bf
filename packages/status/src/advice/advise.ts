import { describeObject, objectOfToken } from '@waiter/services'
import type { Suggestion } from '../reports/suggestion.ts'
import type { AdviceInput, Change } from './advice-input.ts'
import { adviseAutoTune } from './advise-auto-tune.ts'
import { adviseConcurrency } from './advise-concurrency.ts'
import { adviseMemory } from './advise-memory.ts'
import { adviseMonitors } from './advise-monitors.ts'
import { adviseStandby } from './advise-standby.ts'
import { listSteps } from './steps.ts'

/** Returns the changes that the record supports, most urgent first. A service with fitting settings gets none. */
export function advise(input: AdviceInput): readonly Suggestion[] {
  const week = listSteps(input.week)
  const memory = adviseMemory(input, week)
  const concurrency = adviseConcurrency(input, week)
  const changes = [
    // Parallel requests need more memory, so the peak so far is no reason to lower the limit.
    concurrency !== undefined && memory?.kind === 'lower-mem' ? undefined : memory,
    concurrency ?? adviseAutoTune(input),
    // The cold starts that a monitor causes end with its rule, and no user waits for them.
    adviseMonitors(input) ?? adviseStandby(input, week),
  ]
  return changes.flatMap(change => (change === undefined ? [] : [toSuggestion(input, change)]))
}

function toSuggestion({ token, record }: AdviceInput, { key, value, edit, ...texts }: Change): Suggestion {
  const object = objectOfToken(token, record)
  const command =
    object === undefined
      ? `waiter update ${token.includes('$') ? `'${token}'` : token} --${key} ${quote(value)}`
      : `kubectl -n ${object.namespace} patch waitertoken ${object.name} --type merge -p ${quote({ spec: { [key]: value } })}`
  const edits = [
    object && `The field is spec.${key} of the ${describeObject(object)}; change it in the manifest too.`,
    record.release && `If waiter-app.yaml sets ${key}, change it there too, or the next deploy undoes this.`,
    edit,
  ].filter(text => typeof text === 'string')
  return { ...texts, command, edit: edits.length === 0 ? null : edits.join(' ') }
}

/**
 * Renders a value as one word for a shell. JSON's escapes replace the single quote and all that is not printable ASCII,
 * so no text can end the quotation or control a terminal.
 */
function quote(value: unknown): string {
  if (typeof value === 'number' || typeof value === 'boolean') return String(value)
  const toEscape = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
  return `'${JSON.stringify(value).replace(/[^ -&(-~]/g, toEscape)}'`
}
