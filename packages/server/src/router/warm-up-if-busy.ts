import type { Logger } from '@waiter/base'
import { callUnary, type RpcClients } from '@waiter/protocol'
import type { AskRoutersResponse } from '@waiter/protocol/messages'
import type { Questions } from '@waiter/router'

/** At this many requests a second, a router whose code is not compiled yet needs about half a core. */
const BUSY_RATE_MIN = 500
/** The leader waits this long for the routers, and the call may take twice as long. */
const ANSWER_MS = 200
const TOPIC: keyof Questions = 'request-rate'

type Rates = readonly Questions['request-rate']['answer'][]

export interface WarmUpParts {
  readonly askRates: () => Promise<Rates>
  readonly warmUp: () => Promise<number>
  readonly log: Logger
}

/**
 * Warms a starting router up if another router is busy. A cluster's only router does not wait, because nobody would
 * serve meanwhile. This never throws, because a router can serve without a warm-up.
 *
 * @returns the number of requests in the warm-up, if there was one
 */
export async function warmUpIfBusy({ askRates, warmUp, log }: WarmUpParts): Promise<number | undefined> {
  const rates = await askRates().catch(() => [])
  if (!rates.some(rate => rate !== null && rate >= BUSY_RATE_MIN)) return undefined
  return await warmUp().catch(err => void log.warn({ err }, 'could not warm up; the first requests will be slower'))
}

/** Asks the running routers for their requests per second. Unlike `LeaderCalls`, it does not wait for a leader. */
export async function askRequestRates(clients: RpcClients, leader: string | undefined): Promise<Rates> {
  if (leader === undefined) return []
  const client = clients.coordinator(leader)
  const request = { topic: TOPIC, argumentJson: 'null', timeoutMs: ANSWER_MS }
  try {
    const { answers } = await callUnary<AskRoutersResponse>(
      (...rest) => client.askRouters(request, ...rest),
      2 * ANSWER_MS,
    )
    return answers.map(({ answerJson }) => JSON.parse(answerJson) as number | null)
  } finally {
    client.close()
  }
}
