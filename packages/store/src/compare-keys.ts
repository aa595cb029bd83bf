/**
 * Orders keys by code point, which is the order of their UTF-8 bytes, so that all implementations of the store list
 * keys in the same order. (JavaScript's `<` compares UTF-16 units and puts U+10000 before U+E000.)
 */
export function compareKeys(a: string, b: string): number {
  const length = Math.min(a.length, b.length)
  for (let at = 0; at < length; at++) {
    const unitA = a.charCodeAt(at)
    const unitB = b.charCodeAt(at)
    if (unitA !== unitB) return rank(unitA) - rank(unitB)
  }
  return a.length - b.length
}

/** Sorts surrogates after all other UTF-16 units, because they encode the highest code points. */
function rank(unit: number): number {
  return unit >= 0xd800 && unit <= 0xdfff ? unit + 0x10000 : unit
}
