import { StringDecoder } from 'node:string_decoder'
import { stripVTControlCharacters } from 'node:util'
import { WaiterError } from '@waiter/base'
import { isReleaseId, type ReleaseId } from '@waiter/releases'
import { cliError } from '../errors.ts'
import type { ApiRequest } from '../http/client.ts'
import { refusal } from '../http/problems.ts'
import { isJson, type Json, textOf, type WaiterApi } from '../http/waiter-api.ts'
import { withRetries } from './retry.ts'

export interface BuildRequest {
  readonly token: string
  readonly source: ReleaseId
  readonly command: string
  /** The token that will be written. The build runs with its user, `env` and limits. */
  readonly description: Json
  /** The memory limit in MiB, if it is not the token's `mem`. */
  readonly mem: number | undefined
}

export interface Built {
  readonly release: ReleaseId
  /** True if an earlier build had the same inputs, so that nothing ran. */
  readonly isCached: boolean
}

export interface BuildListener {
  tell(text: string): void
  /** Receives one line of the build's output. */
  show(line: string): void
}

/** The server sends an event at least every 10 s. */
const SILENCE_MS = 60_000
const EVENT_CHARS_MAX = 16 * 1024 * 1024
const LINE_CHARS_MAX = 4_096
const OK = 200
const SERVICE_UNAVAILABLE = 503

/** Runs a build on the cluster and follows its output. A repeated request joins the build that is running. */
export async function runBuild(api: WaiterApi, request: BuildRequest, listener: BuildListener): Promise<Built> {
  return await withRetries(listener.tell, () => followBuild(api, request, listener))
}

async function followBuild(api: WaiterApi, request: BuildRequest, { tell, show }: BuildListener): Promise<Built> {
  let last: Json = {}
  const output = splitLines(LINE_CHARS_MAX, line => show(cleanLine(line)))
  const events = splitLines(EVENT_CHARS_MAX, line => {
    const event = parseEvent(line)
    const { kind } = event
    if (kind === 'started') tell('Building.')
    if (kind === 'output') output.write(textOf(event, 'text'))
    if (kind === 'built' || kind === 'failed') last = event
  })
  const decoder = new StringDecoder()
  const call: ApiRequest = {
    method: 'POST',
    path: '/builds',
    body: JSON.stringify(request),
    readTimeoutMs: SILENCE_MS,
    download: async piece => events.write(decoder.write(piece)),
  }
  const answer = await api.send(call).finally(() => {
    events.end()
    output.end()
  })
  if (answer.status !== OK) throw refusal(api.cluster, call, answer)
  const { kind, release, cached, retryable } = last
  if (kind === 'built' && isReleaseId(release)) return { release, isCached: cached === true }
  if (kind !== 'failed') throw cliError('unreachable', 'The connection ended before the build did.')
  throw new WaiterError(textOf(last, 'message'), {
    code: textOf(last, 'code'),
    ...(retryable === true && { status: SERVICE_UNAVAILABLE }),
  })
}

/** Returns an empty event for a line that was cut off. */
function parseEvent(line: string): Json {
  try {
    const event: unknown = JSON.parse(line)
    return isJson(event) ? event : {}
  } catch {
    return {}
  }
}

/** Removes colours, and keeps only the last state of a progress bar. */
function cleanLine(line: string): string {
  return stripVTControlCharacters(line).trimEnd().split('\r').at(-1) ?? ''
}

/** Joins pieces of text into lines. An unfinished line is passed on once it is longer than `charsMax`. */
function splitLines(charsMax: number, take: (line: string) => void): { write(text: string): void; end(): void } {
  let rest = ''
  const end = (): void => {
    if (rest !== '') take(rest)
    rest = ''
  }
  const write = (text: string): void => {
    const lines = (rest + text).split('\n')
    rest = lines.pop() ?? ''
    for (const line of lines) take(line)
    if (rest.length > charsMax) end()
  }
  return { write, end }
}
