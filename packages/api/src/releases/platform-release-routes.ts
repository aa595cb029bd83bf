import { findDeployProblem } from '@waiter/applications'
import { OwnerShares, WaiterError } from '@waiter/base'
import { DOWNLOAD_PATH, DOWNLOAD_USER, isReleaseId, isSignatureOf, readSignature } from '@waiter/releases'
import type { JsonObject } from '@waiter/services'
import { z } from 'zod'
import type { ApiParts } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { tokenFailure } from '../writers/token-refusals.ts'
import { releasesOf } from './release-access.ts'
import { sendArchive } from './send-archive.ts'

/** How many downloads one router process serves at once. The owners of the releases share it. */
export const DOWNLOADS_MAX = 128

/** Registers the endpoints for releases that run as pods or tasks. */
export function addPlatformReleaseRoutes(endpoints: Endpoints, parts: ApiParts): void {
  const downloads = new OwnerShares(DOWNLOADS_MAX)
  const withShare = async <Result>(owner: string, work: () => Promise<Result>): Promise<Result> => {
    if (!downloads.hasRoom(owner)) throw tooManyDownloads()
    downloads.take(owner)
    try {
      return await work()
    } finally {
      downloads.release(owner)
    }
  }
  endpoints.add(
    {
      method: 'get',
      path: `${DOWNLOAD_PATH}:id`,
      summary: 'Download the archive of a release into a pod or a task',
      description: `It needs Basic authentication as \`${DOWNLOAD_USER}\`, with the signature that Waiter gives to the release's pods and tasks. Otherwise it gives 404.`,
      tag: 'operations',
      access: 'public',
      answers: { 200: { description: 'The tar.gz file.', media: ['application/gzip'] } },
    },
    async ({ call, param }) => {
      const id = param('id')
      const signature = readSignature(call.req.header('authorization'))
      if (!isReleaseId(id) || signature === undefined) throw notFound()
      // A download has no owner until its signature is checked, so all checks have one share together.
      const record = (await withShare('', () => releasesOf(parts).find([id]))).get(id)
      if (!isSignatureOf(record, signature)) throw notFound()
      return await withShare(record?.owners[0] ?? '', () => sendArchive(call, parts, id))
    },
  )
  endpoints.add(
    {
      method: 'post',
      path: '/release-check',
      summary: "Check before an upload whether a token's platform can run a release",
      description: '`description` is the token to be written, and `build` says whether the release needs a build.',
      access: 'user',
      body: z.strictObject({
        description: z.looseObject({}, { error: 'description must be the token that will name the release.' }),
        build: z.boolean({ error: 'build must be true or false.' }).default(false),
      }),
      answers: { 204: { description: 'It can. Otherwise the status is 400, with the reason.' } },
    },
    ({ call, body }) => {
      const problem = findDeployProblem(body.description as JsonObject, body.build, parts.options.services)
      if (problem !== undefined) throw tokenFailure(problem)
      return call.body(null, 204)
    },
  )
}

/** A wrong signature gets the same answer as an unknown release, so that strangers cannot find out what is stored. */
function notFound(): WaiterError {
  const message = 'No reachable host has this release, or the signature of the download is wrong.'
  return new WaiterError(message, { code: 'WTR_NO_SUCH_RELEASE', status: 404 })
}

function tooManyDownloads(): WaiterError {
  const message = 'Too many releases are being downloaded at once. Try again shortly.'
  return new WaiterError(message, { code: 'WTR_TOO_MANY_DOWNLOADS', status: 503, retryable: true })
}
