import type { JsonObject } from '@waiter/documents'
import { findKey } from '@waiter/services'
import { ignoreWaiterError } from '../errors.ts'
import { type Json, objectOf, textOf, type WaiterApi } from '../http/waiter-api.ts'

/** Reads `/settings`. If the cluster does not answer, they are empty, and the write reports why. */
export async function readClusterSettings(api: WaiterApi): Promise<Json> {
  return (await api.readSettings().catch(ignoreWaiterError)) ?? {}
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
