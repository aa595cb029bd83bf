import type { LeaderStore } from './leader-store.ts'
import { WaiterError } from './waiter-error.ts'

/** Writes of one record rarely conflict. */
const ATTEMPTS_MAX = 10

/** The text of a record, or undefined if there is no record. */
type Text = string | undefined

interface RecordUpdate {
  readonly store: Pick<LeaderStore, 'get' | 'compareAndSet'>
  readonly key: string
  /** Returns the new text, or undefined to delete the record. It is called again after each conflict. */
  readonly update: (stored: Text, conflicts: number) => Text | Promise<Text>
  readonly attemptsMax?: number
  /** Creates the error to throw if every attempt meets a conflict. With `give-up`, the other writer's text stays. */
  readonly busy: (() => Error) | 'give-up'
  /** Writes even an unchanged text, unless a conflict shows that the record has just got a new version anyway. */
  readonly needsNewVersion?: boolean
  /** Is called immediately after the write, so that a mirror can learn of it. */
  readonly onWritten?: (text: Text, version: number) => unknown
}

/**
 * Reads one record, changes it, and writes it with compare-and-set. Nothing is written if the text does not change.
 *
 * @returns the text that the record now has, and whether this call has written it
 */
export async function updateRecord(
  options: RecordUpdate,
): Promise<{ readonly text: Text; readonly isWritten: boolean }> {
  const { store, key, update, attemptsMax = ATTEMPTS_MAX, busy, needsNewVersion, onWritten } = options
  for (let conflicts = 0; conflicts < attemptsMax; conflicts++) {
    const entry = await store.get(key)
    const text = await update(entry?.value, conflicts)
    const mustWrite = text !== entry?.value || (needsNewVersion && conflicts === 0)
    if (!mustWrite) return { text, isWritten: false }
    const outcome = await store.compareAndSet(key, entry?.version ?? 0, text)
    if (outcome.kind === 'written') {
      onWritten?.(text, outcome.version)
      return { text, isWritten: true }
    }
  }
  if (busy !== 'give-up') throw busy()
  return { text: (await store.get(key))?.value, isWritten: false }
}

/** Creates the usual error for a record that others keep changing: a 503 that invites another try. */
export function recordBusy(code: WaiterError['code'], message: string): WaiterError {
  return new WaiterError(message, { code, status: 503, retryable: true })
}
