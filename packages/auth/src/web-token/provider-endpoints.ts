import type { FetchJson } from './fetch-json.ts'
import { findEndpointProblem } from './find-endpoint-problem.ts'

/** The URLs of an identity provider. */
export interface Endpoints {
  readonly keysUrl?: string | undefined
  readonly authorizeUri?: string | undefined
  readonly tokenUri?: string | undefined
  readonly userInfoUri?: string | undefined
}

export interface EndpointSettings extends Endpoints {
  /** The issuer's discovery address. Endpoints that are not configured are looked up there. */
  readonly discoveryIssuer?: string | undefined
}

/** A provider's features, according to its discovery document. A list is undefined if the document omits it. */
export interface ProviderFeatures {
  readonly clientAuthMethods?: readonly string[] | undefined
  readonly clientAuthAlgorithms?: readonly string[] | undefined
  readonly idTokenAlgorithms?: readonly string[] | undefined
  readonly userInfoAlgorithms?: readonly string[] | undefined
  readonly pkceMethods?: readonly string[] | undefined
  readonly scopes?: readonly string[] | undefined
  /** The `iss` of every callback, if the provider promises to send it (RFC 9207). */
  readonly callbackIssuer?: string | undefined
  /**
   * The URL to which Waiter posts a login's parameters directly, if the provider does not accept them in the browser's
   * redirect (RFC 9126).
   */
  readonly requiredPushUri?: string | undefined
}

type Document = Readonly<Record<string, unknown>>

const DOCUMENT_PATH = '/.well-known/openid-configuration'
const SHOWN_CHARS_MAX = 200

/**
 * The URLs and features of a provider, from the configuration or its discovery document (OpenID Connect Discovery §4).
 */
export class ProviderEndpoints {
  readonly #settings: EndpointSettings
  readonly #fetchJson: FetchJson
  readonly #timeoutMs: number
  #known: Endpoints
  #features: ProviderFeatures = {}

  constructor(settings: EndpointSettings, { fetchJson, timeoutMs }: { fetchJson: FetchJson; timeoutMs: number }) {
    this.#settings = settings
    this.#fetchJson = fetchJson
    this.#timeoutMs = timeoutMs
    this.#known = settings
  }

  /** The endpoints that are configured or have been discovered so far. */
  get known(): Endpoints {
    return this.#known
  }

  get features(): ProviderFeatures {
    return this.#features
  }

  /**
   * Returns the JWKS URL, after reading the discovery document if necessary.
   *
   * @throws {Error} that says what is wrong with the document
   */
  async findKeysUrl(signal: AbortSignal): Promise<string> {
    const { discoveryIssuer, ...configured } = this.#settings
    if (discoveryIssuer !== undefined) {
      const url = discoveryIssuer.replace(/\/$/, '') + DOCUMENT_PATH
      const answer = await this.#fetchJson({ url, timeoutMs: this.#timeoutMs, signal })
      const document = readDocument(answer, discoveryIssuer)
      this.#known = readEndpoints(document, configured)
      this.#features = readFeatures(document, discoveryIssuer)
    }
    const { keysUrl } = this.#known
    if (keysUrl === undefined) throw new Error('its discovery document has no jwks_uri')
    return keysUrl
  }
}

function readDocument(answer: unknown, issuer: string): Document {
  const document = (typeof answer === 'object' && answer !== null ? answer : {}) as Document
  const named = document['issuer']
  if (named !== issuer) {
    const shown = String(JSON.stringify(named)).slice(0, SHOWN_CHARS_MAX)
    throw new Error(
      `its discovery document is of the issuer ${shown}: if that is the right one, write it as \`issuer\``,
    )
  }
  return document
}

/** A configured URL overrides the one in the discovery document, which then need not be valid. */
function readEndpoints(document: Document, configured: Endpoints): Endpoints {
  return {
    keysUrl: configured.keysUrl ?? readAddress(document, 'jwks_uri'),
    authorizeUri: configured.authorizeUri ?? readAddress(document, 'authorization_endpoint'),
    tokenUri: configured.tokenUri ?? readAddress(document, 'token_endpoint'),
    userInfoUri: configured.userInfoUri ?? readAddress(document, 'userinfo_endpoint'),
  }
}

function readFeatures(document: Document, issuer: string): ProviderFeatures {
  const list = (name: string): readonly string[] | undefined => {
    const values = document[`${name}_supported`]
    return Array.isArray(values) ? values.filter(value => typeof value === 'string') : undefined
  }
  const mustPush = document['require_pushed_authorization_requests'] === true
  return {
    clientAuthMethods: list('token_endpoint_auth_methods'),
    clientAuthAlgorithms: list('token_endpoint_auth_signing_alg_values'),
    idTokenAlgorithms: list('id_token_signing_alg_values'),
    userInfoAlgorithms: list('userinfo_signing_alg_values'),
    pkceMethods: list('code_challenge_methods'),
    scopes: list('scopes'),
    callbackIssuer: document['authorization_response_iss_parameter_supported'] === true ? issuer : undefined,
    requiredPushUri: mustPush ? readAddress(document, 'pushed_authorization_request_endpoint') : undefined,
  }
}

function readAddress(document: Document, name: string): string | undefined {
  const address = document[name] ?? undefined
  if (address === undefined) return undefined
  const problem = typeof address === 'string' ? findEndpointProblem(address) : 'not a text'
  if (problem !== undefined) throw new Error(`the ${name} of its discovery document is wrong: ${problem}`)
  return address as string
}
