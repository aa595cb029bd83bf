import { readBody } from '@waiter/base/http'

/** The size limit of a provider's response. It is large enough for an ID token with thousands of groups. */
export const PROVIDER_BODY_BYTES_MAX: number = 1024 * 1024
const SHOWN_CHARS_MAX = 200

export interface JsonRequest {
  readonly url: string
  readonly method?: 'GET' | 'POST'
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string
  readonly timeoutMs: number
  /** Cancels the request. */
  readonly signal?: AbortSignal
}

/** Sends a request to an identity provider. */
export type FetchJson = (request: JsonRequest) => Promise<unknown>

/** An error response of a provider. The message has its `error` and `error_description`, and no other content. */
export class ProviderError extends Error {
  readonly status: number
  /** The `error` of RFC 6749 §5.2 or RFC 6750 §3.1. */
  readonly code: string | undefined

  constructor(status: number, fields: Readonly<Record<string, unknown>>) {
    const [code, description] = [toLogText(fields['error']), toLogText(fields['error_description'])]
    super([`it answered ${status}`, code, description].filter(part => part !== undefined).join(': '))
    this.status = status
    this.code = code
  }
}

/** Shortens a provider's text to one printable line. */
export function toLogText(value: unknown): string | undefined {
  return typeof value === 'string' ? value.slice(0, SHOWN_CHARS_MAX).replaceAll(/[^\x20-\x7e]/g, ' ') : undefined
}

/**
 * Asks an identity provider for JSON. A signed response (`application/jwt`) is returned as a string. Redirects are not
 * followed: secrets and codes go only where the configuration says.
 *
 * @throws {ProviderError} for an error response
 * @throws {Error} if there is no usable response; the message has none of its content
 */
export const fetchJson: FetchJson = async ({ url, method = 'GET', headers, body, timeoutMs, signal }) => {
  const timeout = AbortSignal.timeout(timeoutMs)
  const response = await fetch(url, {
    method,
    headers: { accept: 'application/json', ...headers },
    ...(body === undefined ? {} : { body }),
    redirect: 'error',
    signal: signal === undefined ? timeout : AbortSignal.any([timeout, signal]),
  })
  if (!response.ok) throw new ProviderError(response.status, await readErrorFields(response))
  const text = await readText(response)
  return /^application\/jwt\b/i.test(response.headers.get('content-type') ?? '') ? text.trim() : parseJson(text)
}

/** Token endpoints explain an error in the body, UserInfo endpoints in `www-authenticate`. */
async function readErrorFields(response: Response): Promise<Readonly<Record<string, unknown>>> {
  const challenge = response.headers.get('www-authenticate') ?? ''
  const inHeader = [...challenge.matchAll(/\b(error|error_description)="([^"]*)"/g)].map(match => match.slice(1))
  const inBody = await readText(response)
    .then(parseJson)
    .catch(() => undefined)
  return { ...Object.fromEntries(inHeader), ...(typeof inBody === 'object' ? inBody : {}) }
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    // Hide the parser's error message, because it quotes the text, which may contain a token.
    throw new Error('its answer is not JSON')
  }
}

async function readText(response: Response): Promise<string> {
  const tooLong = (): Error => new Error(`its answer is longer than ${PROVIDER_BODY_BYTES_MAX} bytes`)
  const body = await readBody(response.body ?? [], PROVIDER_BODY_BYTES_MAX, tooLong)
  return new TextDecoder('utf-8', { fatal: true }).decode(body)
}
