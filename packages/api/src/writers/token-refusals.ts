// The checks that all calls about one token share, and the errors with which they refuse.
import { type Result, WaiterError } from '@waiter/base'
import {
  type Entitlements,
  findUnmetCondition,
  mayChangeToken,
  refuseOtherWriter,
  type TokenError,
  type TokenRecord,
  tokenEtag,
} from '@waiter/services'

/** Converts a token rule's refusal to an error with its HTTP status. */
export function tokenFailure({ message, status, details }: TokenError): WaiterError {
  return new WaiterError(message, { code: 'WTR_TOKEN_REFUSED', status, details })
}

export function tokenRefusal(token: string, status: number, message: string): WaiterError {
  return tokenFailure({ status, message, details: { token } })
}

/** Returns the value that a token rule has accepted. @throws WaiterError with the rule's refusal */
export function accepted<Value>(result: Result<Value, TokenError>): Value {
  if (result.ok) return result.value
  throw tokenFailure(result.error)
}

/** @throws WaiterError 404 if the token does not exist or is deleted */
export function requireLive(token: string, record: TokenRecord | undefined): TokenRecord {
  if (record !== undefined && record.deleted !== true) return record
  throw tokenRefusal(token, 404, `Couldn't find token ${token}`)
}

/** @throws WaiterError if the API may not write the token, as when a Kubernetes object manages it */
export function requireNoOtherWriter(token: string, record: TokenRecord | undefined): void {
  const otherWriter = refuseOtherWriter(token, record)
  if (otherWriter !== undefined) throw tokenFailure(otherWriter)
}

/** @throws WaiterError 403 unless the requester may change the token */
export function requireMayChange(
  { token, requester }: { readonly token: string; readonly requester: string },
  record: TokenRecord,
  entitlements: Entitlements,
  action = 'do this',
): void {
  if (mayChangeToken(requester, record, entitlements)) return
  const who = `its owner, its editor and administrators may ${action}`
  throw tokenRefusal(token, 403, `${token} is owned by ${record.owner}; ${who}`)
}

/** @throws WaiterError 412 if the header `if-match` names another etag than that of the token */
export function requireMatch(token: string, record: TokenRecord, ifMatch: string | undefined): void {
  const unmet = findUnmetCondition({ ifMatch }, { token, etag: tokenEtag(record), isPresent: true })
  if (unmet !== undefined) throw tokenFailure(unmet)
}
