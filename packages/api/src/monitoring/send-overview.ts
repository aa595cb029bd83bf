import { setImmediate as nextTurn } from 'node:timers/promises'
import type { StatusRow } from '@waiter/status'
import { type ApiCall, type ApiParts, takenOver } from '../api-context.ts'
import { sendPieces } from '../send-pieces.ts'

/** The tokens of one slice stay parsed while it is completed, and other requests wait only a few milliseconds. */
export const ROWS_PER_SLICE = 250

interface LongOverview {
  readonly rows: readonly StatusRow[]
  readonly total: number
  readonly warnings: readonly string[]
  /** Adds the fields that are not kept in the rows. */
  complete(slice: readonly StatusRow[]): Promise<readonly object[]>
}

/** Streams an overview slice by slice. The text is the same as that of one `JSON.stringify`. */
export function sendOverview(call: ApiCall, parts: ApiParts, overview: LongOverview): Response {
  const { exchange, context } = call.env
  if (exchange.isFinished) return takenOver()
  const headers = [['content-type', 'application/json'] as const, ...parts.ownAnswers.headersOf(context)]
  void sendPieces(exchange.respondStream({ status: 200, headers }), render(overview))
    .catch(error => parts.options.log.warn({ err: error, cid: context.cid }, 'an overview was interrupted'))
    .then(isSent => isSent === true || exchange.abort())
  return takenOver()
}

async function* render({ rows, total, warnings, complete }: LongOverview): AsyncGenerator<Buffer> {
  yield Buffer.from('{"services":[')
  for (let first = 0; first < rows.length; first += ROWS_PER_SLICE) {
    const items = JSON.stringify(await complete(rows.slice(first, first + ROWS_PER_SLICE))).slice(1, -1)
    yield Buffer.from(first === 0 ? items : `,${items}`)
    await nextTurn()
  }
  yield Buffer.from(`],"total":${total},"warnings":${JSON.stringify(warnings)}}`)
}
