import { err, type Millis, ok, type Result } from '@waiter/base'
import type { Entitlements } from '../access/entitlements.ts'
import { isPermitted, roleTowardsToken } from '../access/permissions.ts'
import type { ServicesConfig } from '../config.ts'
import type { TokenError, TokenRecord } from '../model/token.ts'
import { objectOfToken, refuseOtherWriter } from '../tokens/object-token.ts'
import { tokenEtag } from '../tokens/token-etag.ts'
import { tokenError } from '../tokens/token-name.ts'
import { truncateHistory } from '../tokens/token-record.ts'
import { findUnmetCondition, type Preconditions } from './preconditions.ts'
import { keepTags } from './tag-write.ts'

export interface TokenDeleteInput extends Preconditions {
  readonly token: string
  readonly existing: TokenRecord | undefined
  /** The query parameter `hard-delete=true`, which erases the token and its history. Only administrators may use it. */
  readonly isHardDelete: boolean
  /** The query parameter `orphan=true`, with which an administrator deletes a token that an object has left behind. */
  readonly isOrphan?: boolean
  /** The uid of the deleted Kubernetes object for which the token is deleted. The API never sets it. */
  readonly objectUid?: string
  /** The requester's principal. */
  readonly requester: string
  readonly nowMs: Millis
  readonly entitlements: Entitlements
  readonly config: ServicesConfig
}

/** The outcome of a deletion. Apply it only if `existing` is still the stored record. */
export type TokenDeleteDecision = {
  /** The etag of the deleted version. */
  readonly etag: string
  /** The response body. */
  readonly body: { readonly delete: string; readonly 'hard-delete': boolean; readonly success: true }
  readonly operationResult: 'token-deleted'
} & ({ readonly kind: 'soft-deleted'; readonly record: TokenRecord } | { readonly kind: 'hard-deleted' })

/** Validates a `DELETE /token` request and decides its outcome. */
export function decideTokenDelete(input: TokenDeleteInput): Result<TokenDeleteDecision, TokenError> {
  const { token, existing, isHardDelete } = input
  if (existing === undefined || (existing.deleted === true && !isHardDelete)) {
    return err(tokenError(404, `Token ${token} does not exist`, { token }))
  }
  const refusal = findRefusal(input, existing)
  if (refusal !== undefined) return err(refusal)
  const answer = {
    etag: tokenEtag(existing),
    body: { delete: token, 'hard-delete': isHardDelete, success: true },
    operationResult: 'token-deleted',
  } as const
  if (isHardDelete) return ok({ kind: 'hard-deleted', ...answer })
  const history = truncateHistory(existing, input.config.token.historyLengthMax)
  const record: TokenRecord = {
    ...existing,
    deleted: true,
    'last-update-time': input.nowMs,
    'last-update-user': input.entitlements.nameOf(input.requester),
    ...(history === undefined ? {} : { previous: history }),
  }
  return ok({ kind: 'soft-deleted', record: { ...record, ...keepTags(existing, record) }, ...answer })
}

function findRefusal(input: TokenDeleteInput, existing: TokenRecord): TokenError | undefined {
  const { token, isHardDelete, ifMatch, requester, entitlements } = input
  const details = { 'authenticated-user': entitlements.nameOf(requester), token }
  const role = roleTowardsToken(requester, existing, entitlements)
  const isAdministrator = isPermitted('administrator', role)
  if (input.isOrphan && objectOfToken(token, existing) === undefined)
    return tokenError(400, `The token ${token} is no orphan, because it was not written from an object.`, details)
  const otherWriter =
    input.isOrphan && isAdministrator ? undefined : refuseOtherWriter(token, existing, input.objectUid, 'delete')
  if (otherWriter !== undefined) return otherWriter
  if (isHardDelete) {
    if (!isAdministrator) return tokenError(403, 'Cannot hard-delete token', details)
    if (ifMatch === undefined && existing.deleted !== true) {
      return tokenError(400, 'Must specify if-match header for token hard deletes', details)
    }
  } else if (!isPermitted('hand-over', role)) {
    return tokenError(403, 'User not allowed to delete token', { ...details, owner: existing.owner })
  }
  // Treat a blank `If-Match` as absent for a deleted token, because clients send one when they found no etag for it.
  const isBlank = existing.deleted === true && ifMatch?.trim() === ''
  const conditions = { ifMatch: isBlank ? undefined : ifMatch, ifNoneMatch: input.ifNoneMatch }
  // Check `If-Match` and `If-None-Match` as if the token were present, because a hard delete also applies to a token
  // that is already marked as deleted.
  return findUnmetCondition(conditions, { token, etag: tokenEtag(existing), isPresent: true })
}
