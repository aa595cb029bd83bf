import type { FetchJson } from './fetch-json.ts'
import { findEndpointProblem } from './find-endpoint-problem.ts'

/** Where an identity provider is asked for what. */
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

const DOCUMENT_PATH = '/.well-known/openid-configuration'
const SHOWN_CHARS_MAX = 200

/** The addresses of an identity provider, as configured or as its discovery document says (OpenID Connect Discovery §4). */
export class ProviderEndpoints {
  readonly #settings: EndpointSettings
  readonly #fetchJson: FetchJson
  readonly #timeoutMs: number
  #known: Endpoints

  constructor(settings: EndpointSettings, { fetchJson, timeoutMs }: { fetchJson: FetchJson; timeoutMs: number }) {
    this.#settings = settings
    this.#fetchJson = fetchJson
    this.#timeoutMs = timeoutMs
    this.#known = settings
  }

  /** As far as they are known now. */
  get known(): Endpoints {
    return this.#known
  }

  /**
   * Where the keys are; reads the provider's document before, if there is need of one.
   *
   * @throws {Error} that says what is wrong with the document
   */
  async findKeysUrl(signal: AbortSignal): Promise<string> {
    const { discoveryIssuer, ...configured } = this.#settings
    if (discoveryIssuer !== undefined) {
      const url = discoveryIssuer.replace(/\/$/, '') + DOCUMENT_PATH
      const answer = await this.#fetchJson({ url, timeoutMs: this.#timeoutMs, signal })
      this.#known = { ...readDocument(answer, discoveryIssuer), ...withoutAbsent(configured) }
    }
    const { keysUrl } = this.#known
    if (keysUrl === undefined) throw new Error('its discovery document has no jwks_uri')
    return keysUrl
  }
}

function readDocument(answer: unknown, issuer: string): Endpoints {
  const document = (typeof answer === 'object' && answer !== null ? answer : {}) as Readonly<Record<string, unknown>>
  const named = document['issuer']
  if (named !== issuer) {
    const shown = String(JSON.stringify(named)).slice(0, SHOWN_CHARS_MAX)
    throw new Error(
      `its discovery document is of the issuer ${shown}: if that is the right one, write it as \`issuer\``,
    )
  }
  const read = (name: string): string | undefined => {
    const address = document[name]
    if (address === undefined) return undefined
    const problem = typeof address === 'string' ? findEndpointProblem(address) : 'not a text'
    if (problem !== undefined) throw new Error(`the ${name} of its discovery document is wrong: ${problem}`)
    return address as string
  }
  return {
    keysUrl: read('jwks_uri'),
    authorizeUri: read('authorization_endpoint'),
    tokenUri: read('token_endpoint'),
    userInfoUri: read('userinfo_endpoint'),
  }
}

function withoutAbsent(settings: Endpoints): Endpoints {
  return Object.fromEntries(Object.entries(settings).filter(([, address]) => address !== undefined))
}
