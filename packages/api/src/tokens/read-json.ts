import type { Exchange } from '@waiter/proxy'
import { type JsonLimits, type JsonObject, parseTokenBody } from '@waiter/services'
import { tokenFailure } from '../writers/token-service.ts'
import { decodeBody } from '../contract/decode-body.ts'

/** UTF-8 takes up to this many bytes a character. */
const BYTES_PER_CHARACTER_MAX = 4

/**
 * The request's body as a JSON object within limits.
 *
 * @throws WaiterError 400 `Invalid JSON payload` with the reason, 413
 */
export async function readJsonObject(exchange: Exchange, limits: JsonLimits): Promise<JsonObject> {
  const bytes = await exchange.readBody(limits.charsMax * BYTES_PER_CHARACTER_MAX)
  const body = parseTokenBody(decodeBody(bytes, tokenFailure), limits)
  if (!body.ok) throw tokenFailure(body.error)
  return body.value
}
