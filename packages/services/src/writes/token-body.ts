import { err, ok, type Result } from '@waiter/base'
import type { TokenError } from '../model/token.ts'
import { tokenError } from '../tokens/token-name.ts'
import { isJsonObject, type JsonLimits, type JsonObject, parseLimitedJson } from '../values/json.ts'

/** The limits on the body of an ordinary token write. */
export const TOKEN_BODY_LIMITS: JsonLimits = { charsMax: 65_536, depthMax: 16, itemsMax: 2048 }
/** The limits on an administrator's write. They are higher, because it may copy a token with its history. */
export const ADMIN_TOKEN_BODY_LIMITS: JsonLimits = { charsMax: 524_288, depthMax: 32, itemsMax: 16_384 }

/** Creates the error for a body that is invalid JSON or exceeds a limit. `reason` is a sentence. */
export function invalidJson(reason: string): TokenError {
  return tokenError(400, `Invalid JSON payload. ${reason}`, { reason })
}

/** Parses the body of `POST /token` within limits; anything but a JSON object is a 400. */
export function parseTokenBody(text: string, limits: JsonLimits = TOKEN_BODY_LIMITS): Result<JsonObject, TokenError> {
  const parsed = parseLimitedJson(text, limits)
  if (!parsed.ok) return err(invalidJson(parsed.error))
  if (isJsonObject(parsed.value)) return ok(parsed.value)
  return err(invalidJson('The JSON must be an object.'))
}
