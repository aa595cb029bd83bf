import { countOf } from '@waiter/base'
import { formatBytes, type ReleaseId } from '@waiter/releases'
import type { JsonObject } from '../documents/json-document.ts'
import { refusal } from '../http/problems.ts'
import { packArchive, uploadArchive } from './archive.ts'
import { runBuild } from './build.ts'
import type { Plan } from './plan.ts'
import type { ReadProject } from './read-project.ts'
import { withRetries } from './retry.ts'
import { composeBody, STATIC_SERVER } from './token-body.ts'
import type { Target } from './write-version.ts'

/** A folder, and the token and cluster to which it is deployed. */
export interface FolderTarget extends Target {
  readonly project: ReadProject
  readonly plan: Plan
  readonly flagKeys: JsonObject
}

export interface MadeRelease {
  readonly release: ReleaseId
  readonly uploaded: boolean
  readonly built: boolean
}

const BAD_REQUEST = 400

/** Packs, uploads and builds the folder. The token is not changed. */
export async function makeRelease(target: FolderTarget, stored: JsonObject): Promise<MadeRelease> {
  const { io, api, token, project, plan, tell } = target
  const description = composeFor(target, stored)
  await checkPlatform(target, description)
  const extraFiles =
    'static' in plan.start ? { [STATIC_SERVER]: (await import('./static/server-texts.ts')).STATIC_SERVER_TEXT } : {}
  const archive = await packArchive({ directory: project.directory, paths: project.chosen.paths, extraFiles })
  tell(`Packed ${countOf(project.chosen.files.size, 'file')} into ${formatBytes(archive.bytes)}.`)
  const uploaded = await uploadArchive(api, token, archive, tell).finally(archive.close)
  if (!uploaded) tell('The cluster has these files already.')
  if (plan.build === undefined) return { release: archive.id, uploaded, built: false }
  const request = { token, source: archive.id, command: plan.build, description, mem: project.file.buildMem }
  const { release, isCached } = await runBuild(api, request, { tell, show: line => io.err(`  | ${line}`.trimEnd()) })
  tell(isCached ? 'These files are built already.' : 'The build succeeded.')
  return { release, uploaded, built: !isCached }
}

/** Throws if the token's platform cannot run the release. The upload reports every other problem with the cluster. */
async function checkPlatform({ api, plan, tell }: FolderTarget, description: JsonObject): Promise<void> {
  const body = JSON.stringify({ description, build: plan.build !== undefined })
  const request = { method: 'POST', path: '/release-check', body } as const
  const answer = await withRetries(tell, () => api.send(request))
  if (answer.status === BAD_REQUEST) throw refusal(api.cluster, request, answer)
}

/** Computes the token to write, without `release` and the default `version`. */
export function composeFor(
  { api, token, user, project, plan, flagKeys }: FolderTarget,
  stored: JsonObject,
): JsonObject {
  return composeBody({ token, plan, fileKeys: project.file.keys, flagKeys, stored, user, routerUrl: api.cluster.url })
}
