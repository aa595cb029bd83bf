import { findBuiltProblem, findDeployProblem } from '@waiter/applications'
import { WaiterError } from '@waiter/base'
import type { ClusterReleases } from '@waiter/protocol/releases'
import { isReleaseId, POD_ARCHITECTURE, type ReleaseId, type ReleaseRecord, releaseNotFound } from '@waiter/releases'
import {
  BUILT_IMAGE,
  isPermitted,
  type JsonObject,
  listOwnWrites,
  mayChangeToken,
  roleTowards,
  type TokenRecord,
  tagsOf,
} from '@waiter/services'
import { type ApiCall, type ApiParts, userOf } from '../api-context.ts'
import { tokenFailure } from '../writers/token-refusals.ts'

/** How many releases one call asks for. Each costs the control process a read of the store. */
const IDS_PER_CALL = 100

const DEPLOY_DOCKERFILE = 'Run waiter deploy in a folder with a Dockerfile.'

/** The parts of the router that the checks of this file use. */
interface ReleaseParts extends Pick<ApiParts, 'tokenService' | 'rollouts'> {
  readonly options: Pick<ApiParts['options'], 'entitlements' | 'releases' | 'services'>
}

/** @throws WaiterError 409 if this cluster keeps its tokens in Redis */
export function releasesOf({ options }: Pick<ReleaseParts, 'options'>): ClusterReleases {
  if (options.releases !== undefined) return options.releases
  const message =
    'Releases are not available with tokens in Redis: clusters that share their tokens do not share uploaded code. ' +
    'Use an image, or put the files on the hosts yourself.'
  throw tokenFailure({ status: 409, message, details: {} })
}

/**
 * Returns the user who gets a release that is uploaded for a token. That is the caller, even if the token is another's.
 *
 * @throws WaiterError WTR_FORBIDDEN (403) unless the caller may write the token
 */
export async function ownerForUpload(call: ApiCall, parts: ApiParts, token: string): Promise<string> {
  const live = await parts.tokenService.readLive(token)
  if (live === undefined || mayChangeToken(call.env.requester, live, parts.options.entitlements)) return userOf(call)
  throw new WaiterError(
    `${token} is owned by ${live.owner}; its owner, its editor and administrators may deploy it. ` +
      'Choose another name with --name, or with token in waiter-app.yaml.',
    { code: 'WTR_FORBIDDEN', status: 403, details: { token, owner: live.owner } },
  )
}

/**
 * Returns the record of a release that the caller may use for a token, and renews its grace period.
 *
 * @throws WaiterError WTR_NO_SUCH_RELEASE (404), also if the release is another user's
 */
export async function requireOwnRelease(
  call: ApiCall,
  parts: ApiParts,
  token: string,
  id: ReleaseId,
): Promise<ReleaseRecord> {
  const live = await parts.tokenService.readLive(token)
  const record = await claimRelease(parts, { requester: call.env.requester, token, live }, id)
  if (record === undefined) throw releaseNotFound(id)
  return record
}

/** A user who is about to write a token. */
interface Writer {
  readonly requester: string
  readonly token: string
}

/**
 * Checks the `release` of a token that is about to be written, and keeps it from being collected meanwhile. A write
 * that keeps the stored release passes, so that a token whose archive is lost can still be changed.
 *
 * @throws WaiterError WTR_TOKEN_REFUSED
 */
export async function requireUsableRelease(
  parts: ReleaseParts,
  { requester, token }: Writer,
  body: JsonObject,
): Promise<void> {
  const { release, deleted } = body
  // A deleted token, which an administrator may copy, runs nothing.
  if (deleted === true) return
  if (release === undefined && body['image'] === BUILT_IMAGE)
    throw tokenFailure({
      status: 400,
      message: `The image ${BUILT_IMAGE} needs a release. ${DEPLOY_DOCKERFILE}`,
      details: { token },
    })
  if (!isReleaseId(release)) return // The validation of the token refuses a malformed id.
  await refuseMisplacedBuild(parts, release, body)
  const live = await parts.tokenService.readLive(token)
  const isImage = body['image'] === BUILT_IMAGE
  if (live?.release === release && (live.image === BUILT_IMAGE) === isImage) return
  const details = { token, release }
  const record = await claimRelease(parts, { requester, token, live }, release)
  if (record !== undefined) {
    if ((record.build?.image !== undefined) === isImage) return
    const message = isImage
      ? `The release is not an image. ${DEPLOY_DOCKERFILE}`
      : `The release was built from a Dockerfile, so image must be ${BUILT_IMAGE}. To run another image, use waiter deploy --image.`
    throw tokenFailure({ status: 400, message, details })
  }
  const mayChange = live !== undefined && mayChangeToken(requester, live, parts.options.entitlements)
  if (mayChange && listReleases(parts, token, live).includes(release))
    throw tokenFailure({ status: 409, message: `This version of ${token} cannot run. ${RELEASE_GONE}`, details })
  const message = `You have not uploaded the release ${release} to this cluster. Upload the folder with waiter deploy.`
  throw tokenFailure({ status: 400, message, details })
}

/** @throws WaiterError WTR_TOKEN_REFUSED if a command has built the release, and the token cannot run such a result */
async function refuseMisplacedBuild(parts: ReleaseParts, id: ReleaseId, body: JsonObject): Promise<void> {
  const { services } = parts.options
  const hasPods = Object.values(services.platformKinds ?? {}).includes('kubernetes')
  if (!hasPods && findDeployProblem(body, true, services) === undefined) return
  const build = (await releasesOf(parts).find([id])).get(id)?.build
  if (build === undefined || build.image !== undefined) return
  const problem = findBuiltProblem(body, build.architecture === POD_ARCHITECTURE, services)
  if (problem !== undefined) throw tokenFailure(problem)
}

/** Explains a version whose archive no host has. */
export const RELEASE_GONE = 'Its release is gone: no reachable host has the archive. Deploy its folder again.'

/** Returns those of the releases whose archive is gone. */
export async function findGoneReleases(
  { options }: Pick<ReleaseParts, 'options'>,
  ids: readonly ReleaseId[],
): Promise<ReadonlySet<ReleaseId>> {
  const gone = new Set(ids)
  for (let at = 0; at < ids.length; at += IDS_PER_CALL) {
    const found = await options.releases?.find(ids.slice(at, at + IDS_PER_CALL))
    for (const id of found?.keys() ?? []) gone.delete(id)
  }
  return gone
}

/**
 * Knowing a hash is no permission, because every user can read the `release` of every token. Editing a token gives no
 * right to its owner's other releases either, because a user can give a token to anybody and remain its editor.
 */
async function claimRelease(
  parts: ReleaseParts,
  { requester, token, live }: Writer & { readonly live: TokenRecord | undefined },
  id: ReleaseId,
): Promise<ReleaseRecord | undefined> {
  const releases = releasesOf(parts)
  const record = (await releases.find([id])).get(id)
  if (record === undefined) return undefined
  const { entitlements } = parts.options
  const isOwn = record.owners.some(owner => isPermitted('change-token', roleTowards(requester, owner, entitlements)))
  const isOfToken =
    live !== undefined && mayChangeToken(requester, live, entitlements) && listReleases(parts, token, live).includes(id)
  if (!isOwn && !isOfToken) return undefined
  await releases.renew(id)
  return record
}

/** Lists the releases of the versions that the token has had since it last changed its owner. */
function listReleases({ rollouts }: ReleaseParts, token: string, live: TokenRecord): readonly ReleaseId[] {
  const rollout = rollouts.find(token, live)
  const recorded = [rollout?.fallback?.token, ...(rollout?.withdrawn ?? []).map(({ write }) => write)]
  const own = [...listOwnWrites(live), ...recorded, ...tagsOf(live).map(tag => tag.write)]
  return own.flatMap(write => (write?.owner === live.owner ? (write.release ?? []) : []))
}
