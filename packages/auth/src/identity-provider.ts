import type { Logger } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import type { Exchange } from '@waiter/proxy'
import type { WaiterHeaders } from '@waiter/services'
import type { AuthCookies } from './auth-cookies.ts'
import type { Authentication } from './authenticator.ts'
import type { ClientFacts } from './client/client-facts.ts'
import type { IdentityFactory } from './client/identity.ts'
import { type IdTokenRules, IdTokens } from './open-id/id-tokens.ts'
import { OpenIdLogin, type OpenIdSettings } from './open-id/open-id-login.ts'
import { TOKEN_ALGORITHMS } from './web-token/algorithms.ts'
import { BearerTokens, type Target } from './web-token/bearer-tokens.ts'
import { type FetchJson, fetchJson } from './web-token/fetch-json.ts'
import { KeySet } from './web-token/key-set.ts'
import { OwnTokens } from './web-token/own-tokens.ts'
import { type EndpointSettings, ProviderEndpoints } from './web-token/provider-endpoints.ts'
import { createIssuerTest, createTokenVerifier } from './web-token/verify-token.ts'

/** The settings of one identity provider, including the rules for accepting its tokens. */
export interface IdentityProviderSettings extends IdTokenRules {
  readonly endpoints: EndpointSettings
  readonly updateIntervalMs: number
  readonly requestTimeoutMs: number
  readonly bearer: {
    readonly isForApi: boolean
    readonly isForServices: boolean
    readonly isChallengeAlways: boolean
  }
  /** Undefined if logins are not configured. */
  readonly openId: OpenIdSettings | undefined
}

export interface IdentityProviderParts {
  readonly secrets: readonly string[]
  readonly clusterName: string
  readonly isOnlyWay: boolean
  readonly cookies: AuthCookies
  readonly createIdentity: IdentityFactory
  readonly clientFacts: Pick<ClientFacts, 'isHttps' | 'httpsPort'>
  readonly isWaiterHost: (host: string) => boolean
  /** Checks whether a host name belongs to Waiter itself or to a token's service. */
  readonly isServedHost: (host: string) => boolean
  readonly log: Logger
  /** Overrides the clock in tests. */
  readonly nowMs?: () => number
  readonly fetchJson?: FetchJson
}

export interface ProofRequest {
  readonly exchange: Exchange
  readonly headers: WaiterHeaders | undefined
  readonly target: Target
  readonly returnTo: string | undefined
}

/** An identity provider: its keys, the tokens that it signs, and its login page. */
export class IdentityProvider {
  readonly keys: KeySet
  readonly login: OpenIdLogin | undefined
  readonly ownTokens: OwnTokens
  readonly #bearer: BearerTokens

  constructor(settings: IdentityProviderSettings, parts: IdentityProviderParts) {
    const { clientFacts, nowMs = Date.now } = parts
    const { requestTimeoutMs } = settings
    const ask = parts.fetchJson ?? fetchJson
    const endpoints = new ProviderEndpoints(settings.endpoints, { fetchJson: ask, timeoutMs: requestTimeoutMs })
    this.keys = new KeySet({
      findUrl: signal => endpoints.findKeysUrl(signal),
      updateIntervalMs: settings.updateIntervalMs,
      timeoutMs: requestTimeoutMs,
      algorithms: hasDiscoveredLogins(settings) ? TOKEN_ALGORITHMS : settings.algorithms,
      fetchJson: ask,
      clock: { ...systemClock, wallMs: nowMs },
      log: parts.log,
    })
    const verify = createTokenVerifier(settings, this.keys, nowMs)
    const isIssuer = createIssuerTest(settings)
    this.ownTokens = new OwnTokens({ verify, isIssuer, isServedHost: parts.isServedHost, keys: this.keys })
    this.#bearer = new BearerTokens({
      ...settings.bearer,
      ...parts,
      keys: this.keys,
      verify,
      isHttps: exchange => clientFacts.isHttps(exchange),
      claimsToBeOurs: (token, host) => this.ownTokens.claimsToBeOurs(token, host),
      nowMs,
    })
    const client = { endpoints, requestTimeoutMs, fetchJson: ask, whenAnswered: () => this.keys.whenAnswered() }
    const clientSecret = settings.openId?.clientSecret
    const idTokens = new IdTokens(settings, { keys: this.keys, endpoints, clientSecret, nowMs, log: parts.log })
    this.login = settings.openId && new OpenIdLogin({ ...parts, ...settings.openId, ...client, idTokens, nowMs })
  }

  start(): void {
    this.keys.start()
  }

  stop(): void {
    this.keys.stop()
  }

  /** Authenticates a request through the identity provider. `next` is the authentication method to fall back to. */
  authenticate(
    { exchange, headers, target, returnTo }: ProofRequest,
    next: () => Authentication | Promise<Authentication>,
  ): Authentication | Promise<Authentication> {
    const outcome = this.#bearer.authenticate(exchange, headers, target, next)
    const { login } = this
    if (login === undefined) return outcome
    return outcome instanceof Promise
      ? outcome.then(settled => login.orLogin(settled, exchange, target, returnTo))
      : login.orLogin(outcome, exchange, target, returnTo)
  }
}

/**
 * Whether the provider's discovery document decides the signing algorithms of logins. If so, the provider's keys must
 * be loaded for all supported algorithms.
 */
function hasDiscoveredLogins({ openId, endpoints, areAlgorithmsChosen }: IdentityProviderSettings): boolean {
  return openId !== undefined && endpoints.discoveryIssuer !== undefined && !areAlgorithmsChosen
}
