import { err, MS_PER_SECOND, ok, type Result } from '@waiter/base'
import type { Exchange } from '@waiter/proxy'
import { redirectToHttps } from '@waiter/services'
import type { AuthCookies, SameSite } from '../auth-cookies.ts'
import type { Authentication } from '../authenticator.ts'
import type { ClientFacts } from '../client/client-facts.ts'
import type { HeaderPair } from '../http/header-value.ts'
import { encodeTarget, targetOf } from '../http/own-targets.ts'
import { isReplayable } from '../http/replayable.ts'
import type { RequestError } from '../request-error.ts'
import type { Target } from '../web-token/bearer-tokens.ts'
import { toLogText } from '../web-token/fetch-json.ts'
import type { VerifiedToken } from '../web-token/verify-token.ts'
import type { IdTokens } from './id-tokens.ts'
import { countChallenges, type LoginChallenge, LoginChallenges } from './login-challenge.ts'
import { chooseScopes, pkceParameters, type ScopeSettings } from './login-parameters.ts'
import { isRedirectCapable, type OpenIdMode, type OpenIdPolicy, openIdModeOf } from './open-id-mode.ts'
import { ProviderClient, type ProviderClientOptions } from './provider-client.ts'

export const CALLBACK_PATH = '/oidc/v1/callback'
const CODE_CHARS_MAX = 16_384
/** The format of a provider's error code (RFC 6749 §4.1.2.1). */
const PROVIDER_ERROR = /^[a-z_]{1,64}$/
const NO_STORE: readonly HeaderPair[] = [
  ['cache-control', 'no-store'],
  ['content-security-policy', "default-src 'none'; frame-ancestors 'none'"],
]

export interface OpenIdSettings extends OpenIdPolicy, ScopeSettings {
  /** If undefined, each host uses its own name as the client id. */
  readonly clientId: string | undefined
  readonly clientSecret: string | undefined
  readonly challengesMax: number
  readonly challengeMaxAgeSecs: number
  readonly userAgentProducts: readonly string[]
  readonly sameSite: SameSite
  /** In strict mode, a login expires this many seconds before the provider's token. */
  readonly strictOffsetSecs: number
}

export interface OpenIdOptions extends OpenIdSettings, ProviderClientOptions {
  readonly secrets: readonly string[]
  readonly clusterName: string
  /** True if OpenID is the only authentication method. */
  readonly isOnlyWay: boolean
  readonly idTokens: Pick<IdTokens, 'verify' | 'isIssuer'>
  /** Resolves when no fetch of the provider's endpoints and keys is pending. */
  readonly whenAnswered: () => Promise<void>
  readonly cookies: AuthCookies
  readonly clientFacts: Pick<ClientFacts, 'isHttps' | 'httpsPort'>
}

export interface CompletedLogin {
  readonly location: string
  readonly headers: readonly HeaderPair[]
}

/** Logs users in with OpenID Connect, using the authorization code flow with PKCE. */
export class OpenIdLogin {
  readonly #options: OpenIdOptions
  readonly #challenges: LoginChallenges
  readonly #provider: ProviderClient

  constructor(options: OpenIdOptions) {
    this.#options = options
    this.#challenges = new LoginChallenges({ ...options, maxAgeSecs: options.challengeMaxAgeSecs })
    this.#provider = new ProviderClient(options)
  }

  /** Checks whether OpenID login is enabled for the requested service, or for Waiter's API. */
  isEnabledFor(target: Target): boolean {
    return openIdModeOf(target, this.#options) !== undefined
  }

  clientIdFor(host: string): string {
    return this.#options.clientId ?? host
  }

  /**
   * Turns a refusal for missing authentication into a redirect to the login page, if the client can follow it.
   *
   * @param returnTo the path and query to return to; defaults to those of the request
   */
  orLogin(
    outcome: Authentication,
    exchange: Exchange,
    target: Target,
    returnTo?: string,
  ): Authentication | Promise<Authentication> {
    if (outcome.kind !== 'refused' || outcome.error.status !== 401) return outcome
    const { head } = exchange
    const mode = openIdModeOf(target, this.#options)
    if (mode === undefined || head.isUpgrade || head.host === '') return outcome
    const { endpoints, whenAnswered } = this.#options
    const goOn = (page: string | undefined): Authentication | Promise<Authentication> => {
      if (page === undefined) return withoutPage(outcome)
      return this.#toLogin(outcome, exchange, { page, mode, target: returnTo ?? targetOf(head.path, head.query) })
    }
    const page = endpoints.known.authorizeUri
    if (page !== undefined) return goOn(page)
    // Just after startup, the provider's discovery document, which names its login page, may not have arrived yet. Only
    // requests from browsers wait for it.
    return this.#isBrowser(exchange, '') ? whenAnswered().then(() => goOn(endpoints.known.authorizeUri)) : outcome
  }

  #toLogin(
    outcome: Extract<Authentication, { kind: 'refused' }>,
    exchange: Exchange,
    { page, mode, target }: { readonly page: string; readonly mode: OpenIdMode; readonly target: string },
  ): Authentication | Promise<Authentication> {
    const { head } = exchange
    if (!this.#isBrowser(exchange, new URL(page).host)) return outcome
    const underWay = countChallenges(head.get('cookie'))
    if (underWay > this.#options.challengesMax) return this.#tooMany(outcome, underWay)
    if (!this.#options.clientFacts.isHttps(exchange)) return redirect(this.#toHttps(exchange))
    // Do not redirect a request that a browser could not repeat after the login, such as a POST. A client that sends
    // `accept-redirect` repeats the request itself.
    if (!isReplayable(head) && !head.has('accept-redirect')) return withoutReplay(outcome)
    return this.#toProvider(exchange, page, mode, target).then(redirect)
  }

  /** Handles the redirect back from the provider. */
  async complete(exchange: Exchange): Promise<Result<CompletedLogin, RequestError>> {
    const { head } = exchange
    const query = new URLSearchParams(head.query ?? '')
    // The login may have begun at another router, and this one may have only just started, so wait for the provider's
    // endpoints if they are not known yet.
    if (this.#options.endpoints.known.tokenUri === undefined) await this.#options.whenAnswered()
    const refusal = this.#findRefusal(query)
    if (refusal !== undefined) return err(refusal)
    const [code, state] = [query.get('code') ?? '', query.get('state') ?? '']
    if (code === '' || code.length > CODE_CHARS_MAX) return err(badCallback('The query parameter code is missing'))
    if (state === '') return err(badCallback('The query parameter state is missing'))
    if (!this.#options.clientFacts.isHttps(exchange)) return err(badCallback('Must use HTTPS connection'))
    const challenge = this.#challenges.read({ authority: head.authority, state, cookieHeader: head.get('cookie') })
    if (!challenge.ok) return challenge
    if (!query.has('iss') && this.#options.endpoints.features.callbackIssuer !== undefined)
      return err(badCallback('The query parameter iss is missing'))
    const token = await this.#exchangeCode(exchange, code, challenge.value)
    return token.ok ? this.#logIn(token.value, challenge.value, head.host) : token
  }

  /** Refuses a callback that names another issuer (RFC 9207 §2.4), or that reports an error. */
  #findRefusal(query: URLSearchParams): RequestError | undefined {
    const { endpoints, idTokens, log } = this.#options
    const { callbackIssuer } = endpoints.features
    const isOurs = (issuer: string): boolean =>
      callbackIssuer === undefined ? idTokens.isIssuer(issuer) : issuer === callbackIssuer
    if (!query.getAll('iss').every(isOurs)) return badCallback('The query parameter iss names another issuer')
    const error = query.get('error')
    if (error === null) return undefined
    const description = toLogText(query.get('error_description'))
    log.warn({ error: toLogText(error), description }, 'the identity provider refused a login')
    const reason = PROVIDER_ERROR.test(error) ? error : 'invalid error code'
    return { status: 401, message: 'The identity provider did not let you in', details: { reason } }
  }

  #isBrowser({ head }: Exchange, authority: string): boolean {
    const signs = {
      userAgent: head.get('user-agent'),
      acceptRedirect: head.get('accept-redirect'),
      acceptRedirectAuth: head.get('accept-redirect-auth'),
      fetchMode: head.get('sec-fetch-mode'),
    }
    return isRedirectCapable(signs, { ...this.#options, authority })
  }

  #tooMany(outcome: Authentication, count: number): Authentication {
    const { challengesMax, isOnlyWay } = this.#options
    const message = `Too many OIDC challenge cookies (allowed: ${challengesMax}, provided: ${count})`
    return isOnlyWay ? { kind: 'refused', error: { status: 403, message } } : outcome
  }

  #toHttps(exchange: Exchange): RequestError {
    const { method, host, path, query } = exchange.head
    const port = this.#options.clientFacts.httpsPort(exchange)
    const { location } = redirectToHttps({ method, host, path, query, port })
    const status = method === 'GET' || method === 'HEAD' ? 302 : 307
    return { status, message: 'People log in over https', headers: [['location', encodeTarget(location)], ...NO_STORE] }
  }

  async #toProvider({ head }: Exchange, page: string, mode: OpenIdMode, target: string): Promise<RequestError> {
    const { authority, host } = head
    const { features } = this.#options.endpoints
    const begun = this.#challenges.begin({ authority, mode, target })
    const clientId = this.clientIdFor(host)
    let parameters: Readonly<Record<string, string>> = {
      client_id: clientId,
      ...pkceParameters(begun.verifier, features),
      nonce: begun.nonce,
      redirect_uri: callbackOf(authority),
      response_type: 'code',
      scope: chooseScopes(this.#options, features),
      state: begun.state,
    }
    if (features.requiredPushUri !== undefined) {
      const requestUri = await this.#provider.pushLogin(clientId, parameters)
      if (requestUri === undefined) return { status: 401, message: 'The identity provider did not start the login' }
      parameters = { client_id: clientId, request_uri: requestUri }
    }
    const location = new URL(page)
    for (const [name, value] of Object.entries(parameters)) location.searchParams.set(name, value)
    const headers: readonly HeaderPair[] = [['location', location.href], ['set-cookie', begun.setCookie], ...NO_STORE]
    return { status: 302, message: 'Please log in', headers }
  }

  async #exchangeCode(
    { head }: Exchange,
    code: string,
    { verifier, nonce }: LoginChallenge,
  ): Promise<Result<VerifiedToken, RequestError>> {
    const clientId = this.clientIdFor(head.host)
    const redirectUri = callbackOf(head.authority)
    const tokens = await this.#provider.exchangeCode({ clientId, redirectUri, code, verifier })
    if (tokens === undefined) return err(noToken('the identity provider gave none'))
    const fetchUserInfo = () => this.#provider.fetchUserInfo(tokens.accessToken)
    const verdict = await this.#options.idTokens.verify(tokens.idToken, { clientId, nonce, fetchUserInfo })
    if (verdict.ok) return verdict
    const reason = verdict.error
    this.#options.log.warn({ reason }, 'refused a login that the identity provider accepted (docs/reference/logins.md)')
    return err(noToken(reason))
  }

  #logIn(token: VerifiedToken, challenge: LoginChallenge, host: string): Result<CompletedLogin, RequestError> {
    const { cookies, sameSite, strictOffsetSecs, nowMs } = this.#options
    const tokenSecs = Math.floor((token.expiresAtMs - nowMs()) / MS_PER_SECOND) - strictOffsetSecs
    if (challenge.mode === 'strict' && tokenSecs <= 0) return err(noToken('the token is about to expire'))
    const login = {
      principal: token.principal,
      webToken: token.token,
      maxAgeSecs: challenge.mode === 'strict' ? tokenSecs : Number.POSITIVE_INFINITY,
      sameSite,
      host,
    }
    const headers: readonly HeaderPair[] = [
      ...cookies.issueForLogin(login),
      ['set-cookie', this.#challenges.end(challenge)],
      ...NO_STORE,
    ]
    return ok({ location: challenge.target, headers })
  }
}

function redirect(error: RequestError): Authentication {
  return { kind: 'refused', error }
}

/** Rejects a request that cannot be repeated after a login, and tells the user to log in separately. */
function withoutReplay(outcome: Extract<Authentication, { kind: 'refused' }>): Authentication {
  const explanation =
    'The service did not get this request. Open this site in another tab and log in, then send the request again.'
  return redirect({ ...outcome.error, explanation })
}

function withoutPage(outcome: Extract<Authentication, { kind: 'refused' }>): Authentication {
  const explanation =
    'The login page is not known, because the identity provider does not answer. Please try again soon.'
  return redirect({ ...outcome.error, explanation })
}

/** Returns the redirect URI, on the host and port that the user requested. */
function callbackOf(authority: string): string {
  return `https://${authority}${CALLBACK_PATH}`
}

function badCallback(message: string): RequestError {
  return { status: 400, message }
}

function noToken(reason: string): RequestError {
  return { status: 401, message: 'Error in retrieving access token', details: { reason } }
}
