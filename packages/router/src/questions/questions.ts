import type { LeaderLink, LeaderQuestions, RouterAnswers } from '@waiter/protocol'
import type { ServiceDescription, TokenSets } from '@waiter/services'

/** What a service is waited for to be. */
export type GoalState = 'deleted' | 'exist' | 'healthy'

/** What routers ask each other through the leader, by topic. `cluster/answers.ts` has the answers. */
export interface Questions extends LeaderQuestions {
  /** Overrides and suspension changed: read them anew. */
  refresh: { readonly argument: { readonly serviceId: string }; readonly answer: true }
  /** Wait until the service is what it is to be. */
  await: { readonly argument: AwaitArgument; readonly answer: AwaitAnswer }
  /** What this router measured of a service; null: it knows none of that name. */
  metrics: { readonly argument: { readonly serviceId: string }; readonly answer: Record<string, unknown> | null }
  /** The core description of a service; null: this router does not know it. */
  description: { readonly argument: { readonly serviceId: string }; readonly answer: ServiceDescription | null }
  /** By which tokens this router was asked for a service. Routers of 0.1.0 answer null. */
  references: { readonly argument: { readonly serviceId: string }; readonly answer: TokenSets | null }
  /** Row per service of what this router counts. */
  usage: { readonly argument: null; readonly answer: Readonly<Record<string, UsageRow>> }
  /** Does this router keep the slot of this asynchronous request? */
  'async-held': { readonly argument: { readonly requestId: string }; readonly answer: boolean }
  /** The client has seen an asynchronous request end. The answer is true if this router held its slot. */
  'async-complete': { readonly argument: { readonly requestId: string }; readonly answer: boolean }
  /** The node's routers are about to go; every worker of the node says so. */
  drain: {
    readonly argument: { readonly nodeId: string; readonly timeoutMs: number; readonly isCrash: boolean }
    readonly answer: boolean
  }
  /** They serve again; every worker of the node says so. */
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

/** One service's figures on one router, as `/state` shows them. */
export interface UsageRow {
  readonly 'last-request-time': string
  readonly outstanding: number
  readonly 'slots-available': number
  readonly 'slots-in-use': number
  readonly 'slots-received': number
  readonly total: number
  readonly 'waiting-for-available-instance': number
}

/** Asks every router, this one included; those that said something, and those that did not in time. */
export async function askRouters<Topic extends keyof Questions>(
  link: Pick<LeaderLink, 'askRouters'>,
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
