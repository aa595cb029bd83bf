import type { LeaderApi, LeaderQuestions, RouterAnswers } from '@waiter/protocol'
import type { CountedCalls, QuietSender, ServiceDescription, TokenSets } from '@waiter/services'

/** The service state that a caller waits for. */
export type GoalState = 'deleted' | 'exist' | 'healthy'

/** The queries that routers send each other through the leader, by topic. `cluster/answers.ts` has the handlers. */
export interface Questions extends LeaderQuestions {
  /** Reloads a service's overrides and suspension after a change. */
  refresh: { readonly argument: { readonly serviceId: string }; readonly answer: true }
  /** Waits until the service reaches the goal state. */
  await: { readonly argument: AwaitArgument; readonly answer: AwaitAnswer }
  /** Returns this router's metrics for a service, or null if the service is unknown. */
  metrics: { readonly argument: { readonly serviceId: string }; readonly answer: Record<string, unknown> | null }
  /** Returns the core description of a service, or null if this router does not know it. */
  description: { readonly argument: { readonly serviceId: string }; readonly answer: ServiceDescription | null }
  /** Returns the tokens through which requests reached a service on this router. */
  references: { readonly argument: { readonly serviceId: string }; readonly answer: TokenSets | null }
  /** Returns the senders whose requests have found a service quiet. */
  'quiet-senders': { readonly argument: { readonly serviceId: string }; readonly answer: readonly QuietSender[] | null }
  /** Returns the recent and waiting calls from and to these tokens, and from these services. Routers of 0.6.0 return null. */
  calls: {
    readonly argument: { readonly tokens: readonly string[]; readonly serviceIds: readonly string[] }
    readonly answer: readonly CountedCalls[] | null
  }
  /** Routers of releases without internal services return null. */
  'guards-internal': { readonly argument: null; readonly answer: true | null }
  /** Routers of releases without version addresses return null. */
  'knows-addresses': { readonly argument: null; readonly answer: true | null }
  /** Returns this router's requests per second, averaged over a minute. */
  'request-rate': { readonly argument: null; readonly answer: number | null }
  /** Returns this router's counters, one row per service. */
  usage: { readonly argument: null; readonly answer: Readonly<Record<string, UsageRow>> }
  /** Returns true if this router holds the slot of the asynchronous request. */
  'async-held': { readonly argument: { readonly requestId: string }; readonly answer: boolean }
  /** Reports that a client has seen an asynchronous request end. Returns true if this router held its slot. */
  'async-complete': { readonly argument: { readonly requestId: string }; readonly answer: boolean }
  /** Tells the node's routers to drain. Every worker of the node confirms. */
  drain: {
    readonly argument: { readonly nodeId: string; readonly timeoutMs: number; readonly isCrash: boolean }
    readonly answer: boolean
  }
  /** Tells the node's routers to stop draining. Every worker of the node confirms. */
  undrain: { readonly argument: { readonly nodeId: string }; readonly answer: boolean }
}

interface AwaitArgument {
  readonly serviceId: string
  readonly goal: GoalState
  readonly timeoutMs: number
}

interface AwaitAnswer {
  readonly isReached: boolean
  readonly exists: boolean
  readonly isHealthy: boolean
}

/** One service's counters on one router, as shown by `/state`. */
export interface UsageRow {
  readonly 'last-request-time': string
  readonly outstanding: number
  readonly 'slots-available': number
  readonly 'slots-in-use': number
  readonly 'slots-received': number
  readonly total: number
  readonly 'waiting-for-available-instance': number
}

/** Queries every router, including this one. Returns the responses, and the routers that timed out. */
export async function askRouters<Topic extends keyof Questions>(
  link: Pick<LeaderApi, 'askRouters'>,
  topic: Topic,
  argument: Questions[Topic]['argument'],
  timeoutMs: number,
): Promise<{
  readonly answers: ReadonlyMap<string, Questions[Topic]['answer']>
  readonly silentRouterIds: RouterAnswers['silentRouterIds']
}> {
  const { answers, silentRouterIds } = await link.askRouters(topic, argument, timeoutMs)
  return {
    answers: new Map(answers.map(({ routerId, answer }) => [routerId, answer as Questions[Topic]['answer']])),
    silentRouterIds,
  }
}
