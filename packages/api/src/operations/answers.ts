import { hasProcessEnded } from '@waiter/base/node'
import type { AnswerQuestion } from '@waiter/protocol'
import {
  type AsyncRequests,
  type Drain,
  findCallers,
  type GoalState,
  listCalls,
  type Questions,
  type RouterGossip,
  type RouterOptions,
  type ServiceTable,
  type UsageRow,
} from '@waiter/router'
import type { ServiceDescription, TokenSets } from '@waiter/services'
import { renderServiceMetrics } from '../reports/render-service.ts'

/**
 * While a client waits for a service that does not exist yet, the router asks the leader for that service this often.
 */
const FOLLOW_EVERY_MS = 1_000

/** The router state that is needed to answer queries. */
export interface QuestionParts {
  readonly nodeId: string
  readonly table: ServiceTable
  /** Reloads a service's overrides and suspension from the store. */
  readonly refresh: (serviceId: string) => Promise<void>
  readonly drain: Drain
  readonly asyncRequests: Pick<AsyncRequests, 'isHeld' | 'complete'>
  readonly findDescription: (serviceId: string) => ServiceDescription | undefined
  readonly findReferences: (serviceId: string) => TokenSets
  /** Undefined if gossip is disabled on this router. */
  readonly gossip?: Pick<RouterGossip, 'reaches'> | undefined
  readonly scheduledCalls?: { readonly begin: Answers['scheduled-call'] }
  readonly acme?: RouterOptions['acme']
}

type Answers = {
  readonly [Topic in keyof Questions]: (argument: Questions[Topic]['argument']) => Promise<Questions[Topic]['answer']>
}

/** Builds the handlers for queries that other routers send through the leader. */
export function createAnswers({
  nodeId,
  table,
  refresh,
  drain,
  asyncRequests,
  findDescription,
  findReferences,
  gossip,
  acme,
  scheduledCalls,
}: QuestionParts): AnswerQuestion {
  const answers: Answers = {
    refresh: async ({ serviceId }) => {
      await refresh(serviceId)
      return true
    },
    await: async ({ serviceId, goal, timeoutMs }) => {
      // The leader does not accept a subscription to a service that does not exist yet. So repeat the subscription
      // periodically while waiting, in case the service is created in the meantime.
      const asking = setInterval(() => table.follow(serviceId), FOLLOW_EVERY_MS)
      try {
        if (goal !== 'deleted') table.follow(serviceId)
        const isReached = await table.until(() => hasReached(table.statusOf(serviceId), goal), timeoutMs)
        return { isReached, ...table.statusOf(serviceId) }
      } finally {
        clearInterval(asking)
      }
    },
    metrics: async ({ serviceId }) => {
      const runtime = table.get(serviceId)
      return runtime === undefined ? null : renderServiceMetrics(runtime, performance.now())
    },
    description: async ({ serviceId }) => findDescription(serviceId) ?? null,
    references: async ({ serviceId }) => findReferences(serviceId),
    'quiet-senders': async ({ serviceId }) => table.quietSenders.list(serviceId),
    calls: async argument => listCalls(table, argument, performance.now()),
    'guards-internal': async () => true,
    'knows-addresses': async () => true,
    'request-rate': async () =>
      [...table.runtimes()].reduce((sum, { metrics }) => sum + metrics.requestRate.rate(performance.now()), 0),
    usage: async () => usageOf(table),
    'async-held': async ({ requestId }) => asyncRequests.isHeld(requestId),
    'async-complete': async ({ requestId }) => asyncRequests.complete(requestId),
    'hears-router': async ({ routerId }) => gossip?.reaches(routerId) ?? false,
    'lost-routers': async ({ processMarks }) => ({
      endedMarks: processMarks.filter(hasProcessEnded),
      lenderIds: [...new Set(table.exchangeCounts()?.borrowedNow.map(({ routerId }) => routerId))],
    }),
    'instances-in-use': async ({ serviceIds }) =>
      serviceIds
        .flatMap(id => table.getActive(id) ?? [])
        .map(({ definition, leases, soleInstance }) => ({
          definitionJson: JSON.stringify(definition),
          instances: soleInstance === undefined ? [...leases.values()] : [soleInstance],
        })),
    'acme-challenge': async ({ name, token }) => (await acme?.confirmChallenge(name, token)) ?? false,
    'scheduled-call': async order => (await scheduledCalls?.begin(order)) ?? false,
    callers: async ({ serviceId, suspects }) => await findCallers(table.get(serviceId), suspects),
    drain: async argument => {
      if (argument.nodeId !== nodeId) return false
      drain.begin(argument)
      return true
    },
    undrain: async argument => {
      if (argument.nodeId !== nodeId) return false
      drain.end()
      return true
    },
  }
  return async (topic, argument) => {
    const answer = Object.hasOwn(answers, topic) ? answers[topic as keyof Questions] : undefined
    return answer === undefined ? null : await answer(argument as never)
  }
}

export function hasReached(
  status: { readonly exists: boolean; readonly isHealthy: boolean },
  goal: GoalState,
): boolean {
  switch (goal) {
    case 'deleted':
      return !status.exists
    case 'exist':
      return status.exists
    case 'healthy':
      return status.isHealthy
  }
}

/** Returns this router's request counters for every service. */
export function usageOf(table: ServiceTable): Record<string, UsageRow> {
  return Object.fromEntries(
    [...table.values()].map(({ id, lastRequestMs, counts, machine }): [string, UsageRow] => [
      id,
      {
        'last-request-time': lastRequestMs === 0 ? '' : new Date(lastRequestMs).toISOString(),
        outstanding: counts.outstanding,
        'slots-available': machine.slotsAvailable,
        'slots-in-use': machine.slotsInUse,
        'slots-received': 0,
        total: counts.total,
        'waiting-for-available-instance': machine.waiting,
      },
    ]),
  )
}
