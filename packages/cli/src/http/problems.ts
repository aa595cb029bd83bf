import { attempt, printable, WaiterError } from '@waiter/base'
import type { Cluster } from '../config/cluster.ts'
import { cliError, ERRORS } from '../errors.ts'
import type { ApiAnswer, ApiRequest } from './messages.ts'

/** Limits how much of a non-Waiter response body is shown. */
const BODY_CHARS_SHOWN = 300
const UNAUTHORIZED = 401

/** Formats a cluster for messages, such as `local (http://127.0.0.1:9091)`. */
export function labelOf({ name, url }: Cluster): string {
  return name === url ? url : `${name} (${url})`
}

/** Builds the error for a request that got no response. @param mayHaveActed true for a write that was sent */
export function connectionProblem(cluster: Cluster, error: Error, mayHaveActed = false): WaiterError {
  const code = (error as NodeJS.ErrnoException).code
  const hint =
    code === 'ECONNREFUSED'
      ? 'Nobody listens there: start a Waiter with `waiter up`, or name another with --url, WAITER_URL or --cluster. ' +
        'After `waiter setup`, add --config /etc/waiter/admin.json.'
      : code?.startsWith('ERR_TLS') || code?.includes('CERT') || code?.includes('SIGNED')
        ? 'Its certificate is not trusted: give the authority that signed it in NODE_EXTRA_CA_CERTS.'
        : mayHaveActed
          ? 'The request was sent, so Waiter may have carried it out.'
          : 'Check the URL and whether a Waiter runs there.'
  // Strip credentials, because Node's message includes the proxy's URL with its password.
  const what = error.message === '' ? (code ?? 'failed') : error.message.replaceAll(/\/\/[^\s/]*@/g, '//')
  const via = cluster.proxy === undefined ? '' : ` through the proxy ${cluster.proxy.host} (NO_PROXY avoids it)`
  return cliError('unreachable', `Encountered connection error with ${labelOf(cluster)}${via}: ${what}. ${hint}`, error)
}

/** Builds the error for an unexpected response, with Waiter's message. */
export function refusal(cluster: Cluster, request: ApiRequest, answer: ApiAnswer): WaiterError {
  const said = readWaiterError(answer)
  // Some routes answer 401 also to a known user who lacks a right.
  if (answer.status === UNAUTHORIZED && said?.code !== 'WTR_FORBIDDEN')
    return cliError(
      'authentication',
      `Authentication failed on ${labelOf(cluster)}. ${
        cluster.credentials === undefined
          ? `Say who you are: waiter login ${cluster.url}, or http.auth in .waiter.json.`
          : 'It does not know the user or key of waiter login, or of http.auth in .waiter.json.'
      }`,
    )
  const location = answer.header('location')
  const what =
    said?.message ??
    (location === undefined ? `it answered:\n${shorten(answer.body)}` : `it sends elsewhere: ${printable(location)}`)
  const where = `${labelOf(cluster)} refused ${request.method} ${request.path.replace(/\?.*/s, '')} (${answer.status})`
  const advice = said === undefined ? 'Is that a Waiter?' : said.details['advice']
  return new WaiterError(`${where}: ${what}${typeof advice === 'string' ? `\n${printable(advice)}` : ''}`, {
    code: said?.code ?? ERRORS.refused,
    status: answer.status,
    details: said?.details ?? {},
  })
}

/** Parses the JSON `waiter-error` in a response, if it has one. */
export function readWaiterError(
  answer: Pick<ApiAnswer, 'body'>,
): { message: string; code: string | undefined; details: Record<string, unknown> } | undefined {
  const parsed: unknown = attempt(() => JSON.parse(answer.body.toString('utf8')))
  const error = (parsed as { 'waiter-error'?: { message?: unknown; details?: unknown } } | null)?.['waiter-error']
  if (typeof error?.message !== 'string') return undefined
  const details = (error.details ?? {}) as Record<string, unknown>
  const code = details.code
  return { message: printable(error.message), code: typeof code === 'string' ? code : undefined, details }
}

function shorten(body: Buffer): string {
  const text = printable(body.toString('utf8')).trim()
  return text.length > BODY_CHARS_SHOWN ? `${text.slice(0, BODY_CHARS_SHOWN)}…` : text
}
