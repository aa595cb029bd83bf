import type { StatusCheck } from '@waiter/slots'
import { askPage } from '../http/ask-page.ts'
import { judgeLocation, type LocationBase } from './async-location.ts'

/** An instance that does not report its status within this time is assumed to be still working. */
const STATUS_TIMEOUT_MS = 5_000

/** A status check for an asynchronous request. */
export interface StatusQuestion extends LocationBase {
  readonly headers: Readonly<Record<string, string>>
}

/** Polls an instance for the status of an asynchronous request. Never rejects: errors are returned as results. */
export async function askStatus(question: StatusQuestion): Promise<StatusCheck> {
  const { protocol, host, port, target, headers } = question
  const deadlineMs = performance.now() + STATUS_TIMEOUT_MS
  try {
    const page = await askPage({ proto: protocol, host, port, path: target, headers, timeoutMs: STATUS_TIMEOUT_MS })
    return { kind: 'answered', status: page.status, location: judgeLocation(page.headers['location'], question).kind }
  } catch {
    return { kind: performance.now() >= deadlineMs ? 'unanswered' : 'unreachable' }
  }
}

/** Parses lines from `renderHeader` into a map, for an HTTP client that takes separate fields. */
export function fieldsOfLines(lines: string): Record<string, string> {
  const pairs = lines.split('\r\n').filter(line => line !== '')
  return Object.fromEntries(pairs.map(line => [line.slice(0, line.indexOf(':')), line.slice(line.indexOf(':') + 2)]))
}
