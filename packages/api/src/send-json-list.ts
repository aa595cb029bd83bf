import { setImmediate as nextTurn } from 'node:timers/promises'
import { type ApiCall, type ApiParts, takenOver } from './api-context.ts'
import { sendPieces } from './send-pieces.ts'

/** The tokens of one slice stay parsed while it is rendered, and other requests wait only a few milliseconds. */
export const ITEMS_PER_SLICE = 250

/** A JSON array that is too long to be rendered at once. */
export interface JsonList<Item> {
  readonly items: readonly Item[]
  /** Returns the entries of the array for some items. It may leave items out. */
  render(slice: readonly Item[]): readonly object[] | Promise<readonly object[]>
  /** The text before and after the array, if that is a field of an object. */
  readonly around?: readonly [before: string, after: string]
}

/** Streams a list slice by slice. The text is the same as that of one `JSON.stringify`. */
export function sendJsonList<Item>(call: ApiCall, parts: ApiParts, list: JsonList<Item>): Response {
  const { exchange, context } = call.env
  if (exchange.isFinished) return takenOver()
  const headers = [['content-type', 'application/json'] as const, ...parts.ownAnswers.headersOf(context)]
  void sendPieces(exchange.respondStream({ status: 200, headers }), renderPieces(list))
    .catch(error => parts.options.log.warn({ err: error, cid: context.cid }, 'a long list was interrupted'))
    .then(isSent => isSent === true || exchange.abort())
  return takenOver()
}

async function* renderPieces<Item>({
  items,
  render,
  around: [before, after] = ['', ''],
}: JsonList<Item>): AsyncGenerator<Buffer> {
  yield Buffer.from(`${before}[`)
  let separator = ''
  for (let first = 0; first < items.length; first += ITEMS_PER_SLICE) {
    const entries = await render(items.slice(first, first + ITEMS_PER_SLICE))
    if (entries.length > 0) {
      yield Buffer.from(separator + JSON.stringify(entries).slice(1, -1))
      separator = ','
    }
    await nextTurn()
  }
  yield Buffer.from(`]${after}`)
}
