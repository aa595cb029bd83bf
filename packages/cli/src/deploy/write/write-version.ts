import { WaiterError } from '@waiter/base'
import { type JsonObject, withoutSystemKeys } from '@waiter/documents'
import type { GitCommit } from '@waiter/services'
import { ignoreWaiterError } from '../../errors.ts'
import type { StoredToken } from '../../http/waiter-api.ts'
import type { Io } from '../../io.ts'
import { keepKnownDefaults } from '../../lookup/known-defaults.ts'
import { type Change, computeChanges, renderChange } from '../../output/changes.ts'
import { ask, mayPass } from '../../status/status-api.ts'
import type { Deployment, WrittenVersion } from '../deployment.ts'
import { HINTS } from '../hints.ts'
import type { Composed } from '../keys/compose-token.ts'
import { bodyOf, type Target } from '../target.ts'
import type { Turn } from '../turn.ts'

const PRECONDITION_FAILED = 412
const COMMIT = 'deploy-commit'
/** These keys only change with others, so their changes are not shown. */
const UNSHOWN: readonly unknown[] = [
  'release',
  'deploy-findings',
  HINTS,
  'deploy-keys',
  'deploy-plan',
  'automatic-keys',
  COMMIT,
]

/** Writes the composed token, unless the stored one has changed since it was read. */
export async function writeVersion(
  deployment: Deployment,
  turn: Turn,
  { stored, body: composed, origins }: Composed & { readonly stored: StoredToken | undefined },
): Promise<WrittenVersion> {
  const { io, api, token, user, commit, report, tell, tellOnce } = deployment
  report['origins'] = origins
  const before = bodyOf(stored, user)
  const changes = computeChanges(withoutSystemKeys(before ?? {}), composed)
  if (stored !== undefined && changes.length === 0) {
    // The cluster must learn of this deployment too, so that an earlier one cannot replace its code.
    const { etag } = await api.writeToken(token, composed, stored.etag, undefined, turn.id)
    tell('Nothing has changed.')
    return { result: 'unchanged', etag, body: composed, clusterUrl: stored.clusterUrl }
  }
  const body = withCommit(withHints(deployment, composed), commit)
  for (const warning of stored?.hasTags ? await checkTags(deployment, body) : []) tellOnce(warning)
  const { etag, warnings, clusterUrl } = await api.writeToken(token, body, stored?.etag ?? '', undefined, turn.id)
  tell(`${before === undefined ? 'Created' : 'Updated'} the token in ${api.cluster.name}.`)
  showChanges(io, before === undefined ? changes.filter(({ path }) => path[0] !== 'cmd') : changes)
  for (const warning of [...warnings, ...warnOfLostSecrets(stored, body, user)]) tellOnce(warning)
  if (changes.some(({ path, to }) => path[0] === 'data-directory' && to === true))
    tell('The data directory, $WAITER_DATA, is on one host and is not replicated. Back it up yourself.')
  return { result: before === undefined ? 'created' : 'updated', etag, body, clusterUrl }
}

/** Returns true if a write has met an outage, another write, or an earlier deployment. */
export function mayWriteAgain(error: unknown): boolean {
  if (mayPass(error)) return true
  return error instanceof WaiterError && (error.status === PRECONDITION_FAILED || error.code === 'WTR_DEPLOYMENT_WAITS')
}

/** Prints the changes of a token that matter to its user. */
export function showChanges(io: Io, changes: readonly Change[]): void {
  for (const change of changes.filter(isShown)) io.err(`  ${renderChange(change)}`)
}

export function isShown({ path }: Change): boolean {
  return !UNSHOWN.includes(path[0])
}

/** Asks what a write would do to the token's tags. A router that cannot tell leaves the warnings to the write. */
async function checkTags({ api, token }: Target, description: JsonObject): Promise<readonly string[]> {
  const answer = await ask(api, 'POST /token-tags-check', { token }, { description }).catch(ignoreWaiterError)
  return answer?.warnings ?? []
}

/** A promotion reads no folder, so it knows nothing new about the hints. */
function withHints({ kind, hints, members }: Deployment, body: JsonObject): JsonObject {
  return kind === 'tag' ? body : keepKnownDefaults(hints.addTo(body), [body], members).body
}

export function withCommit({ [COMMIT]: _, ...body }: JsonObject, commit: GitCommit | undefined): JsonObject {
  const { release } = body
  return commit === undefined || release === undefined ? body : { ...body, [COMMIT]: { ...commit, release } }
}

/** Warns if a first deployment gives the token to another owner, who does not get the secrets that were set before. */
function warnOfLostSecrets(stored: StoredToken | undefined, { owner }: JsonObject, user: string): readonly string[] {
  if (stored === undefined || bodyOf(stored, user) !== undefined || (owner ?? user) === user) return []
  return ['The token has another owner now, so its secrets are removed. Set them again with waiter secrets set.']
}
