import type { ReleaseId } from '@waiter/releases'
import { type ApiCall, type ApiParts, takenOver } from '../api-context.ts'
import { sendPieces } from '../send-pieces.ts'
import { freeingPieces } from './free-pieces.ts'
import { releasesOf } from './release-access.ts'

const HEADERS = { 'content-type': 'application/gzip', 'cache-control': 'no-store' }

/** Streams an archive to the client, and resolves when that has ended. The caller has checked the permission. */
export async function sendArchive(call: ApiCall, parts: ApiParts, id: ReleaseId): Promise<Response> {
  const { exchange, context } = call.env
  if (exchange.head.method === 'HEAD') return call.body(null, 200, HEADERS)
  if (exchange.isFinished) return takenOver()
  const archive = freeingPieces(releasesOf(parts).read(id))
  const headers = [...Object.entries(HEADERS), ...parts.ownAnswers.headersOf(context)]
  const isSent = await sendPieces(exchange.respondStream({ status: 200, headers }), archive).catch(error =>
    parts.options.log.warn({ err: error, release: id }, 'a release download was interrupted'),
  )
  if (isSent !== true) exchange.abort()
  return takenOver()
}
