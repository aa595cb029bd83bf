import { WaiterError } from '@waiter/base'
import { EARLIER_RELEASES, findNewEnvForms, findNewKeys, findNewPodFields, type JsonObject } from '@waiter/services'
import type { ApiParts } from '../api-context.ts'

/** @throws WaiterError 409 if the body has a key, a form of `env` or a pod field that a member does not know */
export async function requireKnownKeys(parts: ApiParts, token: string, body: JsonObject): Promise<void> {
  const stored = parts.tokens.find(token)?.record as JsonObject | undefined
  const key = findNewKeys(body).find(name => !findNewKeys(stored).includes(name))
  if (key !== undefined) await requireUpgradedMembers(parts, token, key)
  const storedForms = findNewEnvForms(stored?.['env'])
  const variable = findNewEnvForms(body['env']).find(name => !storedForms.includes(name))
  if (variable !== undefined)
    await requireUpgradedMembers(parts, token, `the name or value of env.${variable}`, 'reject')
  const storedFields = findNewPodFields(stored?.['pod-template'])
  const field = findNewPodFields(body['pod-template']).find(path => !storedFields.includes(path))
  if (field !== undefined) await requireUpgradedMembers(parts, token, field, 'reject')
}

/** @throws WaiterError 409 if a member of the cluster runs a release that would ignore or reject the feature */
export async function requireUpgradedMembers(
  parts: ApiParts,
  token: string,
  feature: string,
  effect: 'ignore' | 'reject' = 'ignore',
): Promise<void> {
  const members = (await parts.options.cluster?.members())?.members ?? []
  const earlier = members.find(({ release }) => EARLIER_RELEASES.includes(release))
  if (earlier === undefined) return
  throw new WaiterError(
    `${earlier.nodeId} runs Waiter ${earlier.release}, which would ${effect} ${feature}. Upgrade all hosts first.`,
    { code: 'WTR_TOKEN_REFUSED', status: 409, details: { token } },
  )
}
