import { formatBytes } from '@waiter/base'
import {
  type BuildFacts,
  isReleaseId,
  type ReleaseId,
  type ReleaseRecord,
  releaseNotFound,
  UPLOAD_LIMITS,
} from '@waiter/releases'
import { chooseTokenNameForPost } from '@waiter/services'
import { z } from 'zod'
import type { ApiCall, ApiParts } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { badRequest, text } from '../contract/query.ts'
import { accepted } from '../writers/token-refusals.ts'
import { addPlatformReleaseRoutes } from './platform-release-routes.ts'
import { receiveArchive } from './receive-archive.ts'
import { ownerForUpload, releasesOf, requireOwnRelease } from './release-access.ts'
import { sendArchive } from './send-archive.ts'

const releaseSchema = z.strictObject({
  release: z.string(),
  bytes: z.int(),
  entries: z.int(),
  'unpacked-bytes': z.int(),
})
const STORED = { description: 'A majority of the voters have it on disk.', json: releaseSchema }

/** Registers the endpoints through which users upload code, and administrators back it up. */
export function addReleaseRoutes(endpoints: Endpoints, parts: ApiParts): void {
  const common = {
    path: '/releases/:id',
    access: 'change-token',
    query: { token: text('The token that will name the release. It need not exist yet.') },
  } as const
  const open = async (call: ApiCall, name: string | undefined) => {
    const id = readId(call)
    const token = readTokenName(parts, name)
    const owner = await ownerForUpload(call, parts, token)
    return { id, token, owner, releases: releasesOf(parts) }
  }
  endpoints.add(
    {
      ...common,
      method: 'get',
      summary: 'Show the sizes of a release; 404 if it must be uploaded',
      description: 'Use `HEAD` to find out whether an upload is needed. The release of another user gives 404.',
      answers: { 200: { description: 'A token may name it. Its grace period starts again.', json: releaseSchema } },
    },
    async ({ call, query }) => {
      const { id, token } = await open(call, query.token)
      return call.json(renderRelease(id, await requireOwnRelease(call, parts, token, id)))
    },
  )
  endpoints.add(
    {
      ...common,
      method: 'put',
      summary: 'Upload a release',
      description: `The body is a tar.gz archive of up to ${formatBytes(UPLOAD_LIMITS.bytesMax)}. The id is \`sha256:\` and its hash.`,
      answers: { 201: STORED },
    },
    async ({ call, query }) => {
      const { id, owner, releases } = await open(call, query.token)
      return call.json(renderRelease(id, await receiveArchive(call.env.exchange, releases, { id, owner })), 201)
    },
  )
  addBackupRoutes(endpoints, parts)
  addPlatformReleaseRoutes(endpoints, parts)
}

function addBackupRoutes(endpoints: Endpoints, parts: ApiParts): void {
  const common = { path: '/cluster/releases/:id', tag: 'operations', access: 'administrator' } as const
  endpoints.add(
    {
      ...common,
      method: 'get',
      summary: 'Download the archive of a release for a backup',
      answers: { 200: { description: 'The tar.gz file.', media: ['application/gzip'] } },
    },
    async ({ call }) => {
      const id = readId(call)
      const releases = releasesOf(parts)
      if (!(await releases.find([id])).has(id)) throw releaseNotFound(id)
      return await sendArchive(call, parts, id)
    },
  )
  endpoints.add(
    {
      ...common,
      method: 'put',
      summary: 'Put the archive of a release back from a backup',
      description: 'The body is the tar.gz file. Quotas do not apply.',
      query: {
        owner: text("One of the `owners` of the release's entry in the snapshot."),
        build: text('The `build` of that entry as JSON, if it has one.'),
      },
      answers: { 200: STORED },
    },
    async ({ call, query: { owner, build } }) => {
      const id = readId(call)
      if (!owner) throw badRequest('The query parameter owner must name a user')
      const release = { id, owner, build: build === undefined ? undefined : readBuild(build), isRestored: true }
      const record = await receiveArchive(call.env.exchange, releasesOf(parts), release)
      return call.json(renderRelease(id, record))
    },
  )
}

function readId(call: ApiCall): ReleaseId {
  const id = call.req.param('id')
  if (isReleaseId(id)) return id
  throw badRequest('The id of a release is sha256: and 64 hexadecimal digits in lower case')
}

function readTokenName({ options }: ApiParts, queryToken: string | undefined): string {
  if (!queryToken) throw badRequest('The query parameter token must name the token that the release is for')
  return accepted(chooseTokenNameForPost({}, { queryToken, config: options.services }))
}

function readBuild(json: string): BuildFacts {
  const schema = z.looseObject({ source: z.string(), directoryName: z.string(), architecture: z.string() })
  try {
    return schema.parse(JSON.parse(json))
  } catch {
    throw badRequest("The query parameter build must be the JSON text of the build in the release's entry")
  }
}

function renderRelease(release: ReleaseId, { bytes, entries, unpackedBytes }: ReleaseRecord) {
  return { release, bytes, entries, 'unpacked-bytes': unpackedBytes }
}
