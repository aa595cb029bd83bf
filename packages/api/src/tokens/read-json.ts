import type { Exchange } from '@waiter/proxy'
import { type JsonLimits, type JsonObject, parseTokenBody } from '@waiter/services'
import { decodeBody } from '../contract/decode-body.ts'
import { accepted, tokenFailure } from '../writers/token-refusals.ts'

/** The maximum number of UTF-8 bytes per character. */
const BYTES_PER_CHARACTER_MAX = 4

/**
 * Reads the request's body as a JSON object within `limits`.
 *
 * @throws WaiterError 400 `Invalid JSON payload` with the reason, or 413 if the body is too large
 */
export async function readJsonObject(exchange: Exchange, limits: JsonLimits): Promise<JsonObject> {
  const bytes = await exchange.readBody(limits.charsMax * BYTES_PER_CHARACTER_MAX)
  return accepted(parseTokenBody(decodeBody(bytes, tokenFailure), limits))
}
