import { type Clock, type RouterId, WaiterError } from '@waiter/base'
import type { RouterSession } from '../state/router-session.ts'

/**
 * The maximum number of queries to all routers that may await responses at once. Users trigger these queries, so there
 * are normally few.
 */
const OPEN_MAX = 1_000
/** The maximum timeout for the routers' responses. */
const TIMEOUT_MS_MAX = 330_000

/** The routers' responses to one query from the leader, as unparsed JSON, and the routers that did not respond. */
export interface GatheredAnswers {
  readonly answers: readonly { readonly routerId: RouterId; readonly answerJson: string }[]
  readonly silentRouterIds: readonly RouterId[]
}

interface OpenQuestion {
  readonly waitingFor: Map<RouterId, RouterSession>
  readonly answers: { routerId: RouterId; answerJson: string }[]
  readonly silent: RouterId[]
  settle(): void
}

/** Sends questions to all routers and collects the responses. A router that disconnects or is late counts as silent. */
export class RouterQuestions {
  readonly #clock: Clock
  readonly #open = new Map<number, OpenQuestion>()
  #lastId = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** @throws WaiterError WTR_TOO_MANY_QUESTIONS (503) */
  ask(
    sessions: Iterable<RouterSession>,
    question: { readonly topic: string; readonly argumentJson: string },
    timeoutMs: number,
  ): Promise<GatheredAnswers> {
    if (this.#open.size >= OPEN_MAX)
      throw new WaiterError('too many questions to the routers are under way: try again', {
        code: 'WTR_TOO_MANY_QUESTIONS',
        status: 503,
        retryable: true,
      })
    this.#lastId += 1
    const questionId = this.#lastId
    return new Promise(resolve => {
      const cancel = this.#clock.schedule(Math.min(timeoutMs, TIMEOUT_MS_MAX), () => open.settle())
      const open: OpenQuestion = {
        waitingFor: new Map(),
        answers: [],
        silent: [],
        settle: () => {
          cancel()
          this.#open.delete(questionId)
          resolve({ answers: open.answers, silentRouterIds: [...open.silent, ...open.waitingFor.keys()] })
        },
      }
      this.#open.set(questionId, open)
      for (const session of sessions) {
        open.waitingFor.set(session.routerId, session)
        session.ask({ questionId, ...question })
      }
      if (open.waitingFor.size === 0) open.settle()
    })
  }

  answered(session: RouterSession, questionId: number, answerJson: string): void {
    const open = this.#open.get(questionId)
    if (open?.waitingFor.get(session.routerId) !== session) return
    open.answers.push({ routerId: session.routerId, answerJson })
    this.#done(open, session)
  }

  /** Stops waiting for responses from a router whose stream has closed. */
  left(session: RouterSession): void {
    for (const open of [...this.#open.values()]) {
      if (open.waitingFor.get(session.routerId) !== session) continue
      open.silent.push(session.routerId)
      this.#done(open, session)
    }
  }

  /** Resolves all pending questions with the responses received so far. */
  stop(): void {
    for (const open of [...this.#open.values()]) open.settle()
  }

  #done(open: OpenQuestion, session: RouterSession): void {
    open.waitingFor.delete(session.routerId)
    if (open.waitingFor.size === 0) open.settle()
  }
}
