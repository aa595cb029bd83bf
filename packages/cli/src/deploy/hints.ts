// A hint is advice that stays true from one deployment to the next. The token remembers it, so it is printed once.

import { createHash } from 'node:crypto'
import { countOf } from '@waiter/base'
import type { JsonObject } from '@waiter/documents'

export const HINTS = 'deploy-hints'
const MARK_CHARS = 6
/** The key has room for so many marks. Further hints are printed each time. */
const MARKS_MAX = 32

export class Hints {
  readonly #print: (text: string) => void
  readonly #known: readonly string[]
  readonly #marks = new Set<string>()

  /** @param stored the token, whose earlier hints are left out */
  constructor(print: (text: string) => void, stored: JsonObject = {}) {
    this.#print = print
    this.#known = String(stored[HINTS] ?? '').split(' ')
  }

  tell(text: string): void {
    const mark = createHash('sha256').update(text).digest('hex').slice(0, MARK_CHARS)
    if (!this.#known.includes(mark) && !this.#marks.has(mark)) this.#print(text)
    this.#marks.add(mark)
  }

  /** Says how many hints were left out so far. */
  tellRest(): void {
    const count = this.#known.filter(mark => this.#marks.has(mark)).length
    if (count > 0) this.#print(`To read ${countOf(count, 'earlier hint')} again, add --dry-run.`)
  }

  /** Records the hints that apply now, so that one which ends and returns is printed again. */
  addTo({ [HINTS]: _, ...body }: JsonObject): JsonObject {
    return this.#marks.size === 0 ? body : { ...body, [HINTS]: [...this.#marks].slice(0, MARKS_MAX).join(' ') }
  }
}
