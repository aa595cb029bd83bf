import type { ServiceView } from '@waiter/protocol'
import { chooseScaling, computeEffectiveDescription } from '@waiter/services'
import type { ApiParts } from '../api-context.ts'

/**
 * Builds the view of a service that a router knows but the leader does not, because it has not started yet or was
 * deleted. Returns undefined, which becomes a 404, only if the description for this id is unknown.
 */
export async function viewInactive(parts: ApiParts, id: string): Promise<ServiceView | undefined> {
  const { descriptions, options } = parts
  const core = descriptions.find(id) ?? ((await descriptions.learn(id)) ? descriptions.find(id) : undefined)
  if (core === undefined) return undefined
  const overrides = (await parts.overrides.read(id))?.overrides
  const definition = { id, core, effective: computeEffectiveDescription(core, options.services, overrides) }
  const otherReferences = await descriptions.gatherReferences(id)
  const records = otherReferences.flat().flatMap(({ token }) => parts.tokens.find(token)?.record ?? [])
  const tokens = records.filter(record => record.deleted !== true)
  const { policy, scalesToZero } = chooseScaling({ definition, overrides, tokens, config: options.services })
  return {
    definition,
    summary: {
      status: 'Inactive',
      healthy: 0,
      unhealthy: 0,
      requested: 0,
      scalingState: 'stable',
      problem: null,
      sourceTokens: [],
      isOnTheFly: false,
      isStale: false,
      startTrouble: null,
      successions: [],
      outstanding: 0,
      total: 0,
      lastRequestMs: 0,
    },
    instances: [],
    otherReferences,
    scaling: { policy, scalesToZero, target: 0, reason: 'Nothing has asked for it since it was described or deleted.' },
  }
}
