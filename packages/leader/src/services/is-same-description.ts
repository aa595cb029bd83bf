import type { EffectiveDescription } from '@waiter/services'

/** Compares two descriptions, ignoring the order of their parameters. */
export function isSameDescription(a: EffectiveDescription, b: EffectiveDescription): boolean {
  return a === b || (isPartOf(a, b) && isPartOf(b, a))
}

function isPartOf(part: EffectiveDescription, whole: EffectiveDescription): boolean {
  let name: keyof EffectiveDescription
  for (name in part)
    if (part[name] !== whole[name] && JSON.stringify(part[name]) !== JSON.stringify(whole[name])) return false
  return true
}
