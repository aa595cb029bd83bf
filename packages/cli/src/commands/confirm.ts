import type { Io } from '../io.ts'
import { isNo, isYes } from '../yes-or-no.ts'

/**
 * Asks for confirmation of each item. All questions are asked before any action, so a missing answer changes nothing.
 *
 * @returns the confirmed items, or undefined if an answer was missing or unclear
 */
export async function confirmEach<T>(
  io: Io,
  items: readonly T[],
  question: (item: T) => string,
): Promise<readonly T[] | undefined> {
  const confirmed: T[] = []
  for (const item of items) {
    const answer = await io.ask(`${question(item)} [y/N]`)
    if (isYes(answer)) confirmed.push(item)
    else if (answer !== '' && !isNo(answer)) return undefined
  }
  return confirmed
}
