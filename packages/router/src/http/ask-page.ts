import type { IncomingHttpHeaders } from 'node:http'
import { type ClientHttp2Session, connect } from 'node:http2'
import { withBrackets } from '@waiter/base'
import { readBody, sendRequest } from '@waiter/base/http'

/** The limit on the body of a fetched page. The rest is dropped, because health check pages are small. */
const BODY_BYTES_MAX = 64 * 1024

export interface PageRequest {
  readonly proto: 'http' | 'https' | 'h2' | 'h2c'
  readonly host: string
  readonly port: number
  /** The default is GET. */
  readonly method?: string
  readonly path: string
  /** The value of `Host` or `:authority`. It defaults to the address. */
  readonly authority?: string
  readonly headers: Readonly<Record<string, string>>
  readonly timeoutMs: number
}

export interface Page {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  /** The body, truncated to 64 KiB at a character boundary. */
  readonly body: string
}

type RawPage = Omit<Page, 'body'> & { readonly bytes: Uint8Array }

/**
 * Fetches one page from an instance, in the instance's protocol. As in health checks, certificates are not verified,
 * because instances use self-signed ones.
 *
 * @throws if no response arrives in time
 */
export async function askPage(page: PageRequest): Promise<Page> {
  const { status, headers, bytes } = await askBytes(page, BODY_BYTES_MAX)
  // With `stream: true`, the decoder drops a last character that the truncation has cut in half.
  return { status, headers, body: new TextDecoder().decode(bytes, { stream: true }) }
}

/** Like `askPage`, but returns the first `bytesMax` bytes of the body as they are. */
export function askBytes(page: PageRequest, bytesMax: number): Promise<RawPage> {
  return page.proto === 'h2' || page.proto === 'h2c' ? askHttp2(page, bytesMax) : askHttp1(page, bytesMax)
}

/** Fetches a page from the first of these hosts that accepts the connection. */
export async function askPageAt(hosts: readonly string[], page: Omit<PageRequest, 'host'>): Promise<Page> {
  const [host = '', ...others] = hosts
  try {
    return await askPage({ ...page, host })
  } catch (error) {
    if (others.length === 0 || (error as NodeJS.ErrnoException).code !== 'ECONNREFUSED') throw error
    return askPageAt(others, page)
  }
}

async function askHttp1(page: PageRequest, bytesMax: number): Promise<RawPage> {
  const { proto, host, port, method = 'GET', path, authority, headers, timeoutMs } = page
  const tls = { isSecure: proto === 'https', rejectUnauthorized: false }
  const response = await sendRequest({
    ...tls,
    host,
    port,
    method,
    path,
    agent: false,
    headers: authority === undefined ? headers : { ...headers, host: authority },
    signal: AbortSignal.timeout(Math.ceil(timeoutMs)),
  })
  const bytes = await readBody(response, bytesMax, 'truncate')
  return { status: response.statusCode ?? 0, bytes, headers: flatten(response.headers) }
}

async function askHttp2(page: PageRequest, bytesMax: number): Promise<RawPage> {
  const scheme = page.proto === 'h2' ? 'https' : 'http'
  const session = connect(`${scheme}://${withBrackets(page.host)}:${page.port}`, { rejectUnauthorized: false })
  try {
    return await askOn(session, page, bytesMax)
  } catch (error) {
    // Node reports a failed connection as a cancelled stream, but callers must be able to recognize a refusal.
    const { code, cause } = error as NodeJS.ErrnoException
    throw code === 'ERR_HTTP2_STREAM_CANCEL' && cause !== undefined ? cause : error
  } finally {
    session.destroy()
  }
}

function askOn(session: ClientHttp2Session, page: PageRequest, bytesMax: number): Promise<RawPage> {
  const { method = 'GET', path, authority, headers, timeoutMs } = page
  return new Promise((resolve, reject) => {
    session.on('error', reject)
    const fields = {
      ':method': method,
      ':path': path,
      ...(authority === undefined ? {} : { ':authority': authority }),
      ...headers,
    }
    const stream = session.request(fields, { signal: AbortSignal.timeout(Math.ceil(timeoutMs)) })
    let status = 0
    let received: Readonly<Record<string, string>> = {}
    stream.on('response', fields => {
      status = Number(fields[':status'])
      received = flatten(fields as IncomingHttpHeaders)
    })
    readBody(stream, bytesMax, 'truncate').then(bytes => {
      if (status === 0) reject(new Error('the stream ended without an answer'))
      else resolve({ status, headers: received, bytes })
    }, reject)
    stream.on('error', reject)
    stream.end()
  })
}

function flatten(headers: IncomingHttpHeaders): Record<string, string> {
  return Object.fromEntries(
    Object.entries(headers)
      .filter(([name, value]) => value !== undefined && !name.startsWith(':'))
      .map(([name, value]) => [name, Array.isArray(value) ? value.join(', ') : String(value)]),
  )
}
