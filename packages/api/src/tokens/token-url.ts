import { type TokenRecord, tokenUrls } from '@waiter/services'
import { clusterUrlOf } from '@waiter/services/cluster-names'
import type { ApiParts } from '../api-context.ts'

/** Returns the URL of a token to show to a client that reaches the API at `baseUrl`. */
export function urlOfToken({ tokens, options }: ApiParts, token: string, baseUrl: string): string {
  const record = tokens.find(token)?.record
  return tokenUrls(token, record, baseUrl, record && clusterUrlOf(token, record.owner, options.services))[0]
}

/** Returns the response header that names a token's URL in the Kubernetes cluster, if the token has one. */
export function clusterUrlHeader(
  { options }: ApiParts,
  token: string,
  record: TokenRecord | undefined,
): Record<string, string> {
  const url = record === undefined || record.deleted ? undefined : clusterUrlOf(token, record.owner, options.services)
  return url === undefined ? {} : { 'x-waiter-cluster-url': url }
}
