import { countOf, WaiterError } from '@waiter/base'
import { formatBytes, type ReleaseId, shortReleaseId } from '@waiter/releases'
import type { JsonObject } from '../documents/json-document.ts'
import { withoutSystemKeys } from '../documents/system-keys.ts'
import { refusal } from '../http/problems.ts'
import type { StoredToken, WaiterApi } from '../http/waiter-api.ts'
import type { Io } from '../io.ts'
import { computeChanges, renderChange } from '../output/changes.ts'
import { mayPass } from '../status/status-api.ts'
import { packArchive, uploadArchive } from './archive.ts'
import { runBuild } from './build.ts'
import type { Plan } from './plan.ts'
import type { ReadProject } from './read-project.ts'
import { withRetries } from './retry.ts'
import { composeBody, STATIC_SERVER } from './token-body.ts'

/** A folder, and the token and cluster to which it is deployed. */
export interface Target {
  readonly io: Io
  readonly api: WaiterApi
  readonly token: string
  readonly user: string
  readonly project: ReadProject
  readonly plan: Plan
  /** Prints one line of progress. */
  tell(text: string): void
}

export interface MadeRelease {
  readonly release: ReleaseId
  readonly uploaded: boolean
  readonly built: boolean
}

export interface WrittenRelease extends Pick<StoredToken, 'clusterUrl'> {
  readonly result: 'created' | 'updated' | 'unchanged'
  readonly etag: string
  readonly body: JsonObject
}

const BAD_REQUEST = 400
const PRECONDITION_FAILED = 412

/** Packs, uploads and builds the folder. The token is not changed. */
export async function makeRelease(target: Target, stored: StoredToken | undefined): Promise<MadeRelease> {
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
async function checkPlatform({ api, plan, tell }: Target, description: JsonObject): Promise<void> {
  const body = JSON.stringify({ description, build: plan.build !== undefined })
  const request = { method: 'POST', path: '/release-check', body } as const
  const answer = await withRetries(tell, () => api.send(request))
  if (answer.status === BAD_REQUEST) throw refusal(api.cluster, request, answer)
}

/** Makes the token name the release. It reads the token again, because somebody may have changed it during the build. */
export async function writeRelease(target: Target, release: ReleaseId): Promise<WrittenRelease> {
  const { io, api, token, tell } = target
  const isConflict = (error: unknown): boolean => error instanceof WaiterError && error.status === PRECONDITION_FAILED
  const write = async (): Promise<WrittenRelease> => {
    const stored = await api.readToken(token)
    const body = { version: shortReleaseId(release), ...composeFor(target, stored), release }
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

function composeFor({ api, token, user, project, plan }: Target, stored: StoredToken | undefined): JsonObject {
  const body = (stored?.body ?? {}) as JsonObject
  return composeBody({ token, plan, fileKeys: project.file.keys, stored: body, user, routerUrl: api.cluster.url })
}
