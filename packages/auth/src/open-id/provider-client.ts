import type { Logger } from '@waiter/base'
import { type FetchJson, ProviderError } from '../web-token/fetch-json.ts'
import type { ProviderEndpoints } from '../web-token/provider-endpoints.ts'
import type { Claims } from '../web-token/user-name.ts'
import { listCredentials } from './client-credentials.ts'
import { choosePkceMethod } from './login-parameters.ts'

/** Providers refuse a client's credentials with 401, or with one of these errors. */
const CLIENT_ERRORS: ReadonlySet<unknown> = new Set(['invalid_client', 'invalid_request', 'unauthorized_client'])
const NO_ADDRESS = 'it has not said where to ask'

export interface ProviderClientOptions {
  readonly endpoints: Pick<ProviderEndpoints, 'known' | 'features'>
  readonly clientSecret: string | undefined
  readonly fetchJson: FetchJson
  readonly requestTimeoutMs: number
  readonly nowMs: () => number
  readonly log: Logger
}

/** The values that Waiter sends to the provider's token endpoint to obtain the tokens of a login. */
export interface CodeGrant {
  readonly clientId: string
  readonly redirectUri: string
  readonly code: string
  readonly verifier: string
}

export interface GrantedTokens {
  readonly idToken: string
  readonly accessToken: string | undefined
}

type Form = Readonly<Record<string, string>>

/** Calls the identity provider during a login. A failed call logs the reason and returns undefined. */
export class ProviderClient {
  readonly #options: ProviderClientOptions
  /** The client authentication method that the provider last accepted. It is tried first. */
  #acceptedMethod: string | undefined

  constructor(options: ProviderClientOptions) {
    this.#options = options
  }

  /** Pushes the authorization request to the provider (RFC 9126), and returns its `request_uri`. */
  pushLogin(clientId: string, parameters: Form): Promise<string | undefined> {
    return this.#ask('address for a login', this.#options.endpoints.features.requiredPushUri, async url =>
      requireText(await this.#post(url, clientId, parameters), 'request_uri'),
    )
  }

  exchangeCode({ clientId, redirectUri, code, verifier }: CodeGrant): Promise<GrantedTokens | undefined> {
    const { known, features } = this.#options.endpoints
    const pkce = choosePkceMethod(features) === undefined ? {} : { code_verifier: verifier }
    const form = { grant_type: 'authorization_code', code, redirect_uri: redirectUri, ...pkce }
    return this.#ask('token for a login', known.tokenUri, async url => {
      const answer = await this.#post(url, clientId, form)
      const accessToken = answer['access_token']
      return {
        idToken: requireText(answer, 'id_token'),
        accessToken: typeof accessToken === 'string' ? accessToken : undefined,
      }
    })
  }

  /** Returns the claims of the UserInfo endpoint, or a web token if the provider signs them. */
  async fetchUserInfo(accessToken: string | undefined): Promise<Claims | string | undefined> {
    const { endpoints, fetchJson, requestTimeoutMs: timeoutMs } = this.#options
    if (endpoints.known.userInfoUri === undefined || accessToken === undefined) return undefined
    const headers = { accept: 'application/json, application/jwt', authorization: `Bearer ${accessToken}` }
    const fetchClaims = async (url: string): Promise<Claims | string> => {
      const answer = await fetchJson({ url, headers, timeoutMs })
      return typeof answer === 'string' ? answer : requireObject(answer)
    }
    return await this.#ask('user information', endpoints.known.userInfoUri, fetchClaims, accessToken)
  }

  /**
   * Posts a form with client authentication. If the provider rejects the client, the next authentication method is
   * tried.
   */
  async #post(url: string, id: string, form: Form): Promise<Claims> {
    const { endpoints, clientSecret: secret, fetchJson, requestTimeoutMs: timeoutMs, nowMs } = this.#options
    const client = { id, secret, tokenUri: endpoints.known.tokenUri ?? url, nowMs: nowMs() }
    const rank = ({ method }: { readonly method: string }): number => (method === this.#acceptedMethod ? 0 : 1)
    const refusals: string[] = []
    for (const way of listCredentials(client, endpoints.features).toSorted((a, b) => rank(a) - rank(b))) {
      const headers = { 'content-type': 'application/x-www-form-urlencoded', ...way.headers }
      const body = new URLSearchParams({ ...form, ...way.form }).toString()
      try {
        const answer = requireObject(await fetchJson({ url, method: 'POST', headers, body, timeoutMs }))
        this.#acceptedMethod = way.method
        return answer
      } catch (error) {
        if (!(error instanceof ProviderError)) throw error
        refusals.push(`${error.message} (client authentication: ${way.method})`)
        // `invalid_grant` means that the provider accepted this client authentication method, but an earlier attempt
        // may have used up the authorization code. Try this method first at the next login.
        if (error.code === 'invalid_grant') this.#acceptedMethod = way.method
        if (error.code === 'invalid_grant' || (error.status !== 401 && !CLIENT_ERRORS.has(error.code))) break
      }
    }
    throw new Error(refusals.join('; '))
  }

  /** @param secret a value to redact from the log, in case the provider's error quotes it */
  async #ask<Answer>(
    what: string,
    url: string | undefined,
    call: (url: string) => Promise<Answer>,
    secret: string | undefined = this.#options.clientSecret,
  ): Promise<Answer | undefined> {
    try {
      if (url === undefined) throw new Error(NO_ADDRESS)
      return await call(url)
    } catch (error) {
      const { message, cause } = error as Error
      const err = new Error(secret ? message.replaceAll(secret, '<hidden>') : message, { cause })
      this.#options.log.warn({ err, url }, `the identity provider gave no ${what}`)
      return undefined
    }
  }
}

function requireObject(answer: unknown): Claims {
  if (typeof answer !== 'object' || answer === null) throw new Error('its answer is no JSON object')
  return answer as Claims
}

function requireText(answer: Claims, name: string): string {
  const value = answer[name]
  if (typeof value === 'string') return value
  // Some providers report errors with the status 200.
  throw answer['error'] === undefined ? new Error(`its answer has no ${name}`) : new ProviderError(200, answer)
}
