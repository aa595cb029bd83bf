import type { WorkQueue } from '@waiter/base'
import { isPresumedSettled } from '@waiter/services'
import type { ManagedService } from '../services/managed-service.ts'
import type { LeaderState } from '../state/leader-state.ts'
import type { StalenessTracker } from './staleness-tracker.ts'
import type { TokenKnowledge } from './token-knowledge.ts'

/** The statistics read a service's tokens at the end of their interval, up to ten seconds after its last event. */
export const RELEASE_AFTER_MS = 15_000
const TOKENS_PER_TURN = 100

/** Frees the parsed records of tokens whose services have all scaled to zero. The next read parses them again. */
export class SleepingTokens {
  readonly #due: WorkQueue

  constructor(
    state: Pick<LeaderState, 'openQueue' | 'clock'>,
    knowledge: Pick<TokenKnowledge, 'findLive' | 'release'>,
    tracker: Pick<StalenessTracker, 'servicesOf'>,
  ) {
    const work = (token: string): void => {
      const services = [...tracker.servicesOf(token)]
      if (!services.every(isAsleep)) return
      // Only the leader's memory says that the first version of a recent token has served.
      const record = services.length === 0 ? undefined : knowledge.findLive(token)
      if (record === undefined || isPresumedSettled(record, state.clock.wallMs())) knowledge.release(token)
    }
    this.#due = state.openQueue({ work, atOnce: TOKENS_PER_TURN })
  }

  /** Call this in every review, because a review reads the service's tokens. */
  review(service: ManagedService): void {
    if (isAsleep(service)) this.releaseLater(service)
  }

  releaseLater({ references }: ManagedService): void {
    for (const token of references.tokenNames) this.#due.markAfter(token, RELEASE_AFTER_MS)
  }
}

function isAsleep({ requested, loads, staleness }: ManagedService): boolean {
  return requested === 0 && loads.outstanding === 0 && staleness === undefined
}
