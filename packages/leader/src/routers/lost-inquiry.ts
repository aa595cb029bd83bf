import type { CancelTimer, Clock, RouterId } from '@waiter/base'
import type { LeaderQuestions } from '@waiter/protocol'
import type { GatheredAnswers } from './router-questions.ts'

/** The first pause after a loss. A killed process closes its connections a moment before it ends. */
const PAUSE_MS_FIRST = 25
const PAUSE_MS_MAX = 1_000
/** A router that hangs delays the answers of the others by this long. */
const ANSWER_MS_MAX = 500

type Question = LeaderQuestions['lost-routers']

export interface LostInquiryOptions {
  readonly clock: Clock
  /** Asks each control node which of the marked processes have ended. */
  readonly askControls: (marks: readonly string[]) => readonly Promise<readonly string[]>[]
  readonly askRouters: (question: { topic: string; argumentJson: string }, ms: number) => Promise<GatheredAnswers>
  readonly onEnded: (routerId: RouterId) => void
}

interface Case {
  readonly routerId: RouterId
  readonly processMark: string
  /** The routers whose latest answer was that they use no slot of the lost one. */
  readonly nonBorrowers: Set<RouterId>
}

/**
 * Finds out what is known about lost routers: whether their processes have ended, and who still uses their slots. Only
 * the kernel's word proves an end. A closed or refused connection does not, because a firewall may cause both.
 */
export class LostInquiry {
  readonly #options: LostInquiryOptions
  readonly #cases = new Map<RouterId, Case>()
  #next: { readonly pauseMs: number; readonly cancel: CancelTimer } | undefined

  constructor(options: LostInquiryOptions) {
    this.#options = options
  }

  /** @param processMark empty if the router's process is unknown */
  open(routerId: RouterId, processMark: string): void {
    this.#cases.set(routerId, { routerId, processMark, nonBorrowers: new Set() })
    if (this.#next?.pauseMs !== PAUSE_MS_FIRST) this.#inquireAfter(PAUSE_MS_FIRST)
  }

  close(routerId: RouterId): void {
    this.#cases.delete(routerId)
    if (this.#cases.size === 0) this.stop()
  }

  /** Returns the routers that have said, since this one was lost, that they use none of its slots. */
  nonBorrowersOf(routerId: RouterId): ReadonlySet<RouterId> | undefined {
    return this.#cases.get(routerId)?.nonBorrowers
  }

  stop(): void {
    this.#cases.clear()
    this.#next?.cancel()
    this.#next = undefined
  }

  #inquireAfter(pauseMs: number): void {
    this.#next?.cancel()
    const cancel = this.#options.clock.schedule(pauseMs, () => {
      this.#inquireAfter(Math.min(2 * pauseMs, PAUSE_MS_MAX))
      const cases = [...this.#cases.values()]
      const marks = cases.map(({ processMark }) => processMark)
      // Without an answer, the next round asks again, and the router's time-out still runs.
      for (const answer of this.#options.askControls(marks))
        void answer.then(
          ended => this.#noteEnded(ended),
          () => undefined,
        )
      this.#askRouters(cases, marks).catch(() => undefined)
    })
    this.#next = { pauseMs, cancel }
  }

  #noteEnded(marks: readonly string[]): void {
    for (const { routerId, processMark } of [...this.#cases.values()])
      if (marks.includes(processMark)) this.#options.onEnded(routerId)
  }

  async #askRouters(cases: readonly Case[], processMarks: readonly string[]): Promise<void> {
    const argument: Question['argument'] = { processMarks }
    const question = { topic: 'lost-routers' satisfies keyof LeaderQuestions, argumentJson: JSON.stringify(argument) }
    const { answers } = await this.#options.askRouters(question, ANSWER_MS_MAX)
    for (const { routerId: witnessId, answerJson } of answers) {
      const answer = JSON.parse(answerJson) as Question['answer'] | null
      if (answer === null) continue
      for (const one of cases) {
        if (this.#cases.get(one.routerId) !== one) continue
        if (answer.lenderIds.includes(one.routerId)) one.nonBorrowers.delete(witnessId)
        else one.nonBorrowers.add(witnessId)
      }
      this.#noteEnded(answer.endedMarks)
    }
  }
}
