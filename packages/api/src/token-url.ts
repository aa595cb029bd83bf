import { hostKey, type TokenRecord, tokenUrls } from '@waiter/services'
import { clusterUrlOf } from '@waiter/services/cluster-names'
import type { ApiParts } from './api-context.ts'

/** Lists the URLs of a token for a client that reaches the API at `baseUrl`, with the one to show first. */
export function urlsOfToken(parts: ApiParts, token: string, baseUrl: string): readonly [string, ...string[]] {
  const record = parts.tokens.find(token)?.record
  return tokenUrls(token, record, baseUrl, record && insideUrlOf(parts, token, record))
}

/** Returns the response header that names a token's URL inside the cluster, if the token has one. */
export function clusterUrlHeader(
  parts: ApiParts,
  token: string,
  record: TokenRecord | undefined,
): Record<string, string> {
  const url = record === undefined || record.deleted ? undefined : insideUrlOf(parts, token, record)
  return url === undefined ? {} : { 'x-waiter-cluster-url': url }
}

/** A client may have reached the public port, so it cannot work out the URL of an internal token by itself. */
function insideUrlOf({ options }: ApiParts, token: string, { owner, internal }: TokenRecord): string | undefined {
  const port = internal === true ? options.insidePort?.() : undefined
  const onThisHost = port === undefined ? undefined : `http://${hostKey(token)}.localhost:${port}/`
  return clusterUrlOf(token, owner, options.services) ?? onThisHost
}
