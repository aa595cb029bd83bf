// `waiter deploy` turns `auto-tune` on for new tokens, and then gives servers more slots.
import { WaiterError } from '@waiter/base'
import {
  chooseDefaultPolicy,
  createServicesConfig,
  findKey,
  type ServiceDescription,
  TUNED_LEVEL,
} from '@waiter/services'
import type { JsonObject } from '../documents/json-document.ts'
import { type Json, objectOf, textOf, type WaiterApi } from '../http/waiter-api.ts'

/**
 * Adds `auto-tune` to a new token, unless it would have no effect, or somebody has turned it off.
 *
 * @param settings the cluster's `/settings`, whose defaults and profiles may choose another policy
 */
export function withAutoTune(body: JsonObject, settings: Json): JsonObject {
  const wanted = inherit(body, settings)
  return isAdaptive(wanted) && wanted['auto-tune'] !== false ? { ...body, 'auto-tune': true } : body
}

/** Raises the level of a server whose token has `auto-tune`. @param chosen the stored token, the file and the flags */
export function withTunedLevel(body: JsonObject, chosen: readonly JsonObject[], settings: Json): JsonObject {
  const isChosen = chosen.some(keys => Object.hasOwn(keys, 'concurrency-level'))
  const isTuned = body['auto-tune'] === true && isAdaptive(inherit(body, settings))
  return isTuned && !isChosen ? { ...body, 'concurrency-level': TUNED_LEVEL } : body
}

/** Reads `/settings`. If the cluster does not answer, they are empty, and the write reports why. */
export async function readClusterSettings(api: WaiterApi): Promise<Json> {
  try {
    return await api.readSettings()
  } catch (error) {
    if (error instanceof WaiterError) return {}
    throw error
  }
}

/** Adds what the token's profile and the cluster's configuration set. `/settings` also lists the built-in defaults. */
export function inherit(body: JsonObject, settings: Json): Json {
  const defaults = Object.entries(objectOf(settings, 'service-description-defaults'))
  const profile = objectOf(objectOf(settings, 'profile-config'), textOf(body, 'profile'))
  return {
    ...Object.fromEntries(defaults.filter(([name, value]) => value !== findKey(name)?.default)),
    ...objectOf(profile, 'defaults'),
    ...body,
  }
}

function isAdaptive(wanted: Json): boolean {
  const description = wanted as ServiceDescription
  return (description['scaling-policy'] ?? chooseDefaultPolicy(description, createServicesConfig())) === 'adaptive'
}
