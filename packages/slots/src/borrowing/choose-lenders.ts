import type { RouterId } from '@waiter/base'
import { hashText, preferenceOf } from '../rendezvous.ts'
import { LENDERS_MAX } from './borrow-types.ts'

const NOBODY: readonly RouterId[] = []

/**
 * Chooses a router's lenders: all routers with slots, or a few if there are many. Each router gets different ones.
 *
 * @param current the present lenders. With many holders, they are kept while half of them have slots, to save updates
 * @param known the holders as a set, for callers that choose for many borrowers
 * @returns `current` itself when nothing changes
 */
export function chooseLenders(
  holders: readonly RouterId[],
  borrowerId: RouterId,
  current: readonly RouterId[] = NOBODY,
  known: ReadonlySet<RouterId> = new Set(holders),
): readonly RouterId[] {
  const others = holders.length <= LENDERS_MAX + 1 ? holders.filter(id => id !== borrowerId) : holders
  // Copying drops the array's spare capacity, which matters because there are very many of these lists.
  if (others.length <= LENDERS_MAX) return isSame(others, current) ? current : others.slice()
  let keptCount = 0
  for (const id of current) {
    if (known.has(id) && id !== borrowerId) keptCount += 1
    if (keptCount * 2 >= LENDERS_MAX) return current
  }
  const chosen = current.filter(id => known.has(id) && id !== borrowerId)
  const hash = hashText(borrowerId)
  while (chosen.length < LENDERS_MAX) {
    let at = preferenceOf(hash, chosen.length) % others.length
    while (others[at] === borrowerId || chosen.includes(others[at]!)) at = (at + 1) % others.length
    chosen.push(others[at]!)
  }
  return chosen.slice()
}

function isSame(a: readonly RouterId[], b: readonly RouterId[]): boolean {
  return a.length === b.length && a.every((id, at) => id === b[at])
}
