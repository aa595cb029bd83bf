import { err, ok, type Result } from '@waiter/base'
import type { TokenViewer } from '../access/version-access.ts'
import { visibleToken } from '../access/visible-env.ts'
import { type PreviousToken, previousOf, type TokenError, type TokenRecord } from '../model/token.ts'
import { tokenEtag } from '../tokens/token-etag.ts'
import { tokenError } from '../tokens/token-name.ts'
import { pickEditable } from '../tokens/token-record.ts'
import { formatIsoTime } from '../values/iso-time.ts'
import { type JsonObject, sortedCopy } from '../values/json.ts'

/** The optional parts that the query parameter `include` selects. */
export interface TokenInclude {
  readonly metadata: boolean
  readonly deleted: boolean
}

/** Builds the response of `GET /token`: the etag and the body as the viewer may see it, or a 404. */
export function readToken(
  token: string,
  record: TokenRecord | undefined,
  include: TokenInclude,
  viewer: TokenViewer,
): Result<{ readonly body: JsonObject; readonly etag: string }, TokenError> {
  if (record === undefined || (record.deleted === true && !include.deleted)) {
    return err(tokenError(404, `Couldn't find token ${token}`, { token }))
  }
  return ok({ body: renderToken(visibleToken(record, viewer), include), etag: tokenEtag(record) })
}

/** Renders a token for users: flat, with sorted keys and ISO times. System metadata is included only on request. */
export function renderToken(record: TokenRecord, include: Pick<TokenInclude, 'metadata'>): JsonObject {
  const editable = pickEditable(record as unknown as JsonObject)
  return include.metadata ? withMetadata(editable, record) : editable
}

function withMetadata(editable: JsonObject, record: PreviousToken): JsonObject {
  const previous = previousOf(record)
  const time = record['last-update-time']
  return sortedCopy({
    ...editable,
    cluster: record.cluster,
    deleted: record.deleted,
    'last-update-time': time === undefined ? undefined : formatIsoTime(time),
    'last-update-user': record['last-update-user'],
    previous: previous === undefined ? {} : withMetadata(pickEditable(previous as unknown as JsonObject), previous),
    root: record.root,
  })
}
