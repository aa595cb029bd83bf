import type { RouterId } from '@waiter/base'
import type { LeaderQuestions } from '@waiter/protocol'
import type { RouterSession } from '../state/router-session.ts'
import { OPINION_MS_MAX } from './lost-routers.ts'
import type { RouterQuestions } from './router-questions.ts'

/** Returns true if any attached router can reach this router by gossip. Returns false on an error or timeout. */
export async function isReachableByOthers(
  routerId: RouterId,
  questions: RouterQuestions,
  sessions: Iterable<RouterSession>,
): Promise<boolean> {
  try {
    const question = {
      topic: 'hears-router' satisfies keyof LeaderQuestions,
      argumentJson: JSON.stringify({ routerId }),
    }
    const { answers } = await questions.ask(sessions, question, OPINION_MS_MAX)
    return answers.some(({ answerJson }) => answerJson === 'true')
  } catch {
    return false
  }
}
