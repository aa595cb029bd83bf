import { type LeaderQuestions, parseDefinition, type ServiceSlotsRow } from '@waiter/protocol'
import type { InstanceRef } from '@waiter/schedulers'
import { isAnyHostUnheard } from '../services/may-run-unseen.ts'
import type { LeaderState } from '../state/leader-state.ts'
import type { RouterSession } from '../state/router-session.ts'

/** A router that has not answered in this time loses the instances that the leader does not know. */
const ANSWER_MS_MAX = 2_000
/** The scheduler's news reaches the leader within a few turns of the event loop. */
const TURNS_MAX = 10

type Question = LeaderQuestions['instances-in-use']

/** Lists the instances that a router uses, and which may run on a host that has never answered this leader. */
export function findUnknownInstances(state: LeaderState, slotRows: readonly ServiceSlotsRow[]): readonly InstanceRef[] {
  if (!isAnyHostUnheard(state.scheduler)) return []
  return slotRows
    .flatMap(({ serviceId, instances, soleInstanceId }) => {
      const leased = instances.filter(({ slots }) => slots > 0).map(({ instanceId }) => instanceId)
      return (soleInstanceId === undefined ? leased : [soleInstanceId]).map(instanceId => ({ serviceId, instanceId }))
    })
    .filter(instance => !isKnown(state, instance))
}

/** Has the router describe these instances, and resolves when the leader has adopted them or never will. */
export async function adoptUnknownInstances(
  state: LeaderState,
  session: RouterSession,
  unknown: readonly InstanceRef[],
): Promise<void> {
  const argument: Question['argument'] = { serviceIds: [...new Set(unknown.map(({ serviceId }) => serviceId))] }
  const question = { topic: 'instances-in-use' satisfies keyof LeaderQuestions, argumentJson: JSON.stringify(argument) }
  const { answers } = await state.askRouters([session], question, ANSWER_MS_MAX)
  const described = JSON.parse(answers[0]?.answerJson ?? 'null') as Question['answer'] | null
  const areKnown = (): boolean => unknown.every(instance => isKnown(state, instance))
  if (described === null || state.isStopped) return
  state.scheduler.keepInUse?.(
    described.map(({ definitionJson, instances }) => ({ definition: parseDefinition(definitionJson), instances })),
  )
  for (let turn = 0; turn < TURNS_MAX && !areKnown(); turn++) await state.nextTurn()
}

function isKnown({ services }: LeaderState, { serviceId, instanceId }: InstanceRef): boolean {
  return services.get(serviceId)?.instances.has(instanceId) === true
}
