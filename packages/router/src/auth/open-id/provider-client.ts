import type { Logger } from '@waiter/base'
import type { FetchJson } from '../web-token/fetch-json.ts'
import type { ProviderEndpoints } from '../web-token/provider-endpoints.ts'
import type { Claims } from '../web-token/user-name.ts'

export interface ProviderClientOptions {
  readonly endpoints: Pick<ProviderEndpoints, 'known'>
  readonly clientSecret: string | undefined
  readonly fetchJson: FetchJson
  readonly requestTimeoutMs: number
  readonly log: Logger
}

/** What a login has to show for its tokens. */
export interface CodeGrant {
  readonly clientId: string
  readonly redirectUri: string
  readonly code: string
  readonly verifier: string
}

export interface GrantedTokens {
  readonly idToken: string | undefined
  readonly accessToken: string | undefined
}

/** Asks an identity provider who has just logged in there. */
export class ProviderClient {
  readonly #options: ProviderClientOptions

  constructor(options: ProviderClientOptions) {
    this.#options = options
  }

  /** Undefined: the provider gave nothing; the log says why. */
  async exchangeCode({ clientId, redirectUri, code, verifier }: CodeGrant): Promise<GrantedTokens | undefined> {
    const { clientSecret } = this.#options
    const form = {
      grant_type: 'authorization_code',
      code,
      code_verifier: verifier,
      redirect_uri: redirectUri,
      client_id: clientId,
    }
    const answer = await this.#ask('token for a login', this.#options.endpoints.known.tokenUri, {
      method: 'POST',
      headers: {
        'content-type': 'application/x-www-form-urlencoded',
        ...(clientSecret === undefined ? {} : { authorization: basic(clientId, clientSecret) }),
      },
      body: new URLSearchParams(form).toString(),
    })
    return answer && { idToken: textOf(answer['id_token']), accessToken: textOf(answer['access_token']) }
  }

  /** The provider's claims beside the ID token. Undefined unless they are certainly about this user. */
  async findUserInfo(accessToken: string | undefined, subject: string): Promise<Claims | undefined> {
    const { endpoints, log } = this.#options
    const url = endpoints.known.userInfoUri
    if (url === undefined || accessToken === undefined) return undefined
    const claims = await this.#ask('user information', url, { headers: { authorization: `Bearer ${accessToken}` } })
    if (claims === undefined || claims['sub'] === subject) return claims
    log.warn({ url }, 'the identity provider gave the user information of somebody else')
    return undefined
  }

  async #ask(
    what: string,
    url: string | undefined,
    request: Omit<Parameters<FetchJson>[0], 'url' | 'timeoutMs'>,
  ): Promise<Claims | undefined> {
    const { fetchJson, requestTimeoutMs, log } = this.#options
    try {
      if (url === undefined) throw new Error('it has not said where to ask')
      const answer = await fetchJson({ ...request, url, timeoutMs: requestTimeoutMs })
      if (typeof answer !== 'object' || answer === null) throw new Error('its answer is no JSON object')
      return answer as Claims
    } catch (error) {
      log.warn({ err: error, url }, `the identity provider gave no ${what}`)
      return undefined
    }
  }
}

function textOf(value: unknown): string | undefined {
  return typeof value === 'string' ? value : undefined
}

/** RFC 6749 §2.3.1. */
function basic(id: string, secret: string): string {
  return `Basic ${Buffer.from(`${encodeURIComponent(id)}:${encodeURIComponent(secret)}`).toString('base64')}`
}
