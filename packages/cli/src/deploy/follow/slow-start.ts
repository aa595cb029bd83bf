// After a slow start, `waiter deploy` suggests the key `starting-page`.

import type { JsonObject } from '@waiter/documents'
import { ignoreWaiterError } from '../../errors.ts'
import { type Json, listOf, objectOf, textOf } from '../../http/waiter-api.ts'
import { ask } from '../../status/status-api.ts'
import { inherit } from '../cluster-settings.ts'
import type { Target } from '../target.ts'

/** The page comes after two seconds, and a visitor should see it for at least another one. */
const SLOW_START_MS = 3_000

/**
 * Suggests the starting page if this deployment has started instances, and even the quickest was slow.
 *
 * @param rolloutMs how long the version took to serve. That includes release steps and waits, so it is only a limit.
 */
export async function suggestStartingPage(
  target: Pick<Target, 'api' | 'token' | 'settings' | 'tell'>,
  body: JsonObject,
  rolloutMs: number,
): Promise<void> {
  const { token, settings, tell } = target
  if (rolloutMs < SLOW_START_MS || !couldUsePage(inherit(body, settings))) return
  const startMs = await readStartMs(target, String(body['version'])).catch(ignoreWaiterError)
  if (startMs === undefined || startMs < SLOW_START_MS) return
  tell(
    `The start took ${Math.round(startMs / 1_000)} s, and a browser that wakes ${token} shows a blank tab meanwhile.`,
  )
  tell(`To show a "starting" page instead: waiter update ${token} --starting-page true`)
}

/** Returns true if browsers can wake the service, and nobody has decided what they see. */
function couldUsePage(keys: Json): boolean {
  const isDecided = keys['starting-page'] !== undefined || Number(keys['interstitial-secs']) > 0
  return !isDecided && keys['always-on'] !== true && keys['internal'] !== true
}

/** Returns the quickest start among the version's instances, or undefined if none is healthy. */
async function readStartMs(
  { api, token }: Pick<Target, 'api' | 'token'>,
  version: string,
): Promise<number | undefined> {
  const { instances } = await ask(api, 'GET /explain', { name: token })
  const serving = instances.find(instance => instance.version === version && instance.state === 'healthy')
  const service = serving && (await api.readService(serving['service-id']))
  if (service === undefined) return undefined
  const times = listOf(objectOf(service, 'instances'), 'active-instances')
    .filter(instance => instance['healthy?'] === true)
    .map(instance => Number(instance['healthy-at-ms']) - Date.parse(textOf(instance, 'started-at')))
    .filter(Number.isFinite)
  return times.length === 0 ? undefined : Math.min(...times)
}
