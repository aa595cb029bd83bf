import type { ForwardTarget } from '../contract/exchange.ts'

/** Returns the lines to append to a response head, and drops the field that one of them replaces. */
export function settleResponseLines(target: ForwardTarget, head: { dropField(lowerName: string): void }): string {
  const { extraResponseHead, replacedLocation } = target
  const lines = extraResponseHead + (target.lateResponseHead?.() ?? '')
  if (replacedLocation === undefined) return lines
  head.dropField('location')
  return lines + replacedLocation
}
