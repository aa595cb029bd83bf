import type { WaiterError } from '@waiter/base'
import type { JsonObject } from '@waiter/documents'
import type { CommandContext } from '../context.ts'
import { refusal } from '../http/problems.ts'
import type { StoredToken, WaiterApi } from '../http/waiter-api.ts'
import type { Io } from '../io.ts'
import { chooseTarget } from '../lookup/find.ts'
import { readMemberReleases } from '../lookup/known-defaults.ts'
import { isPlaceholder } from '../secrets/placeholder.ts'
import { progressOf } from '../status/wait.ts'
import { readClusterSettings } from './cluster-settings.ts'
import { Hints } from './hints.ts'
import type { ClusterFacts } from './keys/rule.ts'
import { withRetries } from './retry.ts'

/** The token and the cluster of a deployment. */
export interface Target extends ClusterFacts {
  readonly io: Io
  readonly api: WaiterApi
  /** Prints one line of progress. */
  tell(text: string): void
  /** Prints a line unless it has printed the same before, as in an earlier attempt. */
  tellOnce(text: string): void
  readonly hints: Hints
}

const BAD_REQUEST = 400

/** Chooses the cluster of a token, and reads the token. */
export async function openTarget(context: CommandContext, token: string): Promise<Target> {
  const { io } = context
  const { api, stored } = await chooseTarget(context, token)
  const [user, members, settings] = await Promise.all([api.whoAmI(), readMemberReleases(api), readClusterSettings(api)])
  const tell = progressOf(io, token)
  const told = new Set<string>()
  const tellOnce = (text: string): void => {
    if (!told.has(text)) tell(text)
    told.add(text)
  }
  const routerUrl = api.cluster.url
  const body = bodyOf(stored, user) ?? {}
  const hints = new Hints(tell, body)
  return { io, api, token, user, routerUrl, members, settings, tell, tellOnce, hints, stored: body }
}

/** Returns undefined for a new token. One that only holds secrets for its first deployment counts as new. */
export function bodyOf(stored: StoredToken | undefined, user: string): JsonObject | undefined {
  const body = stored?.body as JsonObject | undefined
  return body === undefined || isPlaceholder(body, user) ? undefined : body
}

/** Returns an error if the token's platform cannot run the release. The upload reports every other problem with the cluster. */
export async function findPlatformRefusal(
  { api, tell }: Target,
  description: JsonObject,
  build: boolean,
): Promise<WaiterError | undefined> {
  const body = JSON.stringify({ description, build })
  const request = { method: 'POST', path: '/release-check', body } as const
  const answer = await withRetries(tell, () => api.send(request))
  return answer.status === BAD_REQUEST ? refusal(api.cluster, request, answer) : undefined
}
