import { printable, WaiterError } from '@waiter/base'
import { cliError } from '../errors.ts'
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

/** Asks one question. @throws WaiterError with `refusal` unless the answer is yes */
export async function requireYes(io: Io, question: string, refusal: string): Promise<void> {
  if (!isYes(await io.ask(`${printable(question)} [y/N]`))) throw cliError('notDone', refusal)
}

/**
 * Deletes a token or a tag. If links name it, a terminal is asked whether to break them.
 *
 * @param remove makes the call, with the permission to break links or without
 */
export async function unlessLinked<Result>(
  io: Io,
  { breakLinks = false }: { readonly breakLinks?: boolean },
  remove: (breaksLinks: boolean) => Promise<Result>,
): Promise<Result> {
  try {
    return await remove(breakLinks)
  } catch (error) {
    const callers = error instanceof WaiterError ? error.details['linked-from'] : undefined
    if (typeof callers !== 'string' || !io.isInteractive) throw error
    if (!isYes(await io.ask(`The calls of ${printable(callers)} would fail. Break their links? [y/N]`))) throw error
    return await remove(true)
  }
}
