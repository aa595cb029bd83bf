import { createHmac, randomUUID } from 'node:crypto'
import { MS_PER_SECOND } from '@waiter/base'
import { SECRET_ALGORITHMS } from '../web-token/algorithms.ts'
import type { ProviderFeatures } from '../web-token/provider-endpoints.ts'

const ASSERTION_TYPE = 'urn:ietf:params:oauth:client-assertion-type:jwt-bearer'
const ASSERTION_SECS = 60

/** A method of authenticating the client to the provider (OpenID Connect Core §9). */
export interface ClientCredentials {
  readonly method: string
  readonly headers: Readonly<Record<string, string>>
  readonly form: Readonly<Record<string, string>>
}

export interface Client {
  readonly id: string
  readonly secret: string | undefined
  /** The audience of a signed assertion. */
  readonly tokenUri: string
  readonly nowMs: number
}

/**
 * Lists the ways to authenticate a client, in the order in which to try them. A discovery document says which methods
 * the provider has, but not which one this client was registered with.
 */
export function listCredentials(client: Client, features: ProviderFeatures): readonly ClientCredentials[] {
  const { id, secret } = client
  const anonymous = { method: 'none', headers: {}, form: { client_id: id } }
  if (secret === undefined) return [anonymous]
  // RFC 6749 §2.3.1 requires form encoding of the id and secret. Spaces become `%20`, which, unlike `+`, every provider
  // decodes as a space.
  const encoded = basic(encodeURIComponent(id), encodeURIComponent(secret))
  const plain = basic(id, secret)
  const offered = features.clientAuthMethods ?? ['client_secret_basic', 'client_secret_post']
  const byBasic = { method: 'client_secret_basic', headers: encoded, form: {} }
  const standard = [
    byBasic,
    { method: 'client_secret_post', headers: {}, form: { client_id: id, client_secret: secret } },
    { method: 'client_secret_jwt', headers: {}, form: signAssertion(client, secret, features) },
  ].filter(({ method }) => offered.includes(method))
  if (standard.length === 0 && offered.includes('none')) return [anonymous]
  if (standard.length > 0 && !standard.includes(byBasic)) return standard
  // Some providers deviate from the RFC: they need the id in the form too, or do not decode the credentials.
  return [
    ...(standard.length > 0 ? standard : [byBasic]),
    { method: 'client_secret_basic with client_id', headers: encoded, form: { client_id: id } },
    ...(plain.authorization === encoded.authorization
      ? []
      : [{ method: 'client_secret_basic without encoding', headers: plain, form: {} }]),
  ]
}

function basic(id: string, secret: string): { readonly authorization: string } {
  return { authorization: `Basic ${Buffer.from(`${id}:${secret}`).toString('base64')}` }
}

function signAssertion(
  { id, tokenUri, nowMs }: Client,
  secret: string,
  { clientAuthAlgorithms }: ProviderFeatures,
): ClientCredentials['form'] {
  const [alg, digest] = [...SECRET_ALGORITHMS].find(([name]) => clientAuthAlgorithms?.includes(name)) ?? [
    'HS256',
    'sha256',
  ]
  const iat = Math.floor(nowMs / MS_PER_SECOND)
  const claims = { iss: id, sub: id, aud: tokenUri, jti: randomUUID(), iat, exp: iat + ASSERTION_SECS }
  const text = [{ alg }, claims].map(part => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')
  const signature = createHmac(digest, secret).update(text).digest('base64url')
  return { client_id: id, client_assertion_type: ASSERTION_TYPE, client_assertion: `${text}.${signature}` }
}
