import { countOf } from '@waiter/base'
import type { Call } from '@waiter/status'
import type { ShownRow } from './status-api.ts'

/** Describes whom a token calls and who calls it, with a label for each line. */
export function describeCallsOf({ name, calls = [] }: ShownRow): readonly (readonly [label: string, text: string])[] {
  const describeCaller = (call: Call): string =>
    describe(call.caller, call['caller-versions'], call.tag ? `to ${call.tag}` : '', call)
  return [
    ...calls
      .filter(({ caller }) => caller === name)
      .map(call => ['Calls', describe(call.callee, call['callee-versions'], call.tag ?? '', call)] as const),
    ...calls
      .filter(({ caller, callee }) => callee === name && caller !== name)
      .map(call => ['Called by', describeCaller(call)] as const),
  ]
}

/** Lists why the token's own calls, or those further down its chains, wait. */
export function listWaits({ name, calls = [] }: ShownRow): readonly NonNullable<Call['wait']>[] {
  return calls.flatMap(({ callee, wait }) => (callee === name ? [] : (wait ?? [])))
}

function describe(token: string, versions: readonly string[], tag: string, { requests, errors }: Call): string {
  const about = [tag, versions.length === 0 ? '' : `version ${versions.join(' and ')}`].filter(Boolean).join(', ')
  const figures =
    requests === 0 ? 'no call has ended in the last minute' : `${requests}/min, ${countOf(errors, 'error')}`
  return `${token}${about === '' ? '' : ` (${about})`}: ${figures}`
}
