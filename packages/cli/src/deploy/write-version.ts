import { WaiterError } from '@waiter/base'
import { chooseTarget } from '../commands/find.ts'
import type { CommandContext } from '../context.ts'
import type { JsonObject } from '../documents/json-document.ts'
import { withoutSystemKeys } from '../documents/system-keys.ts'
import type { StoredToken, WaiterApi } from '../http/waiter-api.ts'
import type { Io } from '../io.ts'
import { computeChanges, renderChange } from '../output/changes.ts'
import { mayPass } from '../status/status-api.ts'
import { progressOf } from '../status/wait.ts'
import { readClusterSettings, withAutoTune, withTunedLevel } from './auto-tune.ts'
import { keepKnownDefaults, readMemberReleases } from './known-defaults.ts'
import { withRetries } from './retry.ts'

/** The token and the cluster of a deployment. */
export interface Target {
  readonly io: Io
  readonly api: WaiterApi
  readonly token: string
  readonly user: string
  /** Prints one line of progress. */
  tell(text: string): void
  /** Settles the defaults that depend on the cluster, and tells the user once about each that it leaves out. */
  fitToCluster(body: JsonObject, origin: BodyOrigin): JsonObject
}

/** The sources from which a token's body was composed. */
export interface BodyOrigin {
  /** The token as it is stored. Empty for a new token. */
  readonly stored: JsonObject
  /** The keys of the file and of the flags. */
  readonly given: readonly JsonObject[]
  readonly isStatic?: boolean
}

/** Computes the token to write from the stored one, which is empty for a new token. */
export type Compose = (stored: JsonObject) => JsonObject

export interface WrittenVersion extends Pick<StoredToken, 'clusterUrl'> {
  readonly result: 'created' | 'updated' | 'unchanged'
  readonly etag: string
  readonly body: JsonObject
}

const PRECONDITION_FAILED = 412

/** Chooses the cluster of a token, and reads the token. */
export async function openTarget(
  context: CommandContext,
  token: string,
): Promise<Target & { readonly stored: JsonObject }> {
  const { io } = context
  const { api, stored } = await chooseTarget(context, token)
  const [user, members, settings] = await Promise.all([api.whoAmI(), readMemberReleases(api), readClusterSettings(api)])
  const tell = progressOf(io, token)
  const told = new Set<string>()
  const fitToCluster: Target['fitToCluster'] = (composed, origin) => {
    const chosen = [origin.stored, ...origin.given]
    const wanted = Object.keys(origin.stored).length === 0 ? withAutoTune(composed, settings) : composed
    const { body, notes } = keepKnownDefaults(wanted, chosen, members)
    for (const note of notes.filter(one => !told.has(one))) {
      told.add(note)
      tell(note)
    }
    return origin.isStatic === true ? body : withTunedLevel(body, chosen, settings)
  }
  return { io, api, token, user, tell, fitToCluster, stored: bodyOf(stored) }
}

/** Writes the token. It reads the token again, because somebody may have changed it during the build. */
export async function writeVersion(target: Target, compose: Compose): Promise<WrittenVersion> {
  const { io, api, token, tell } = target
  const isConflict = (error: unknown): boolean => error instanceof WaiterError && error.status === PRECONDITION_FAILED
  const write = async (): Promise<WrittenVersion> => {
    const stored = await api.readToken(token)
    const body = compose(bodyOf(stored))
    const changes = computeChanges(withoutSystemKeys(stored?.body ?? {}), body)
    if (stored !== undefined && changes.length === 0) {
      tell('Nothing has changed.')
      return { result: 'unchanged', etag: stored.etag, body, clusterUrl: stored.clusterUrl }
    }
    const { etag, warnings, clusterUrl } = await api.writeToken(token, body, stored?.etag ?? '')
    tell(`${stored === undefined ? 'Created' : 'Updated'} the token in ${api.cluster.name}.`)
    // `release` changes with `version`, and `deploy-keys` with the keys that it lists, so neither is shown.
    const shown = changes.filter(({ path }) => path[0] !== 'release' && path[0] !== 'deploy-keys')
    for (const change of shown)
      if (stored !== undefined || change.path[0] !== 'cmd') io.err(`  ${renderChange(change)}`)
    for (const warning of warnings) tell(warning)
    if (changes.some(({ path, to }) => path[0] === 'data-directory' && to === true))
      tell('The data directory, $WAITER_DATA, is on one host and is not replicated. Back it up yourself.')
    return { result: stored === undefined ? 'created' : 'updated', etag, body, clusterUrl }
  }
  return await withRetries(tell, write, error => mayPass(error) || isConflict(error))
}

function bodyOf(stored: StoredToken | undefined): JsonObject {
  return (stored?.body ?? {}) as JsonObject
}
