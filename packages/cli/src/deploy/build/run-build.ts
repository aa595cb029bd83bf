import { StringDecoder } from 'node:string_decoder'
import { stripVTControlCharacters } from 'node:util'
import { attempt, WaiterError } from '@waiter/base'
import { APP_FILE } from '@waiter/buildpack'
import { isReleaseId, type ReleaseId } from '@waiter/releases'
import { cliError } from '../../errors.ts'
import type { ApiRequest } from '../../http/messages.ts'
import { refusal } from '../../http/problems.ts'
import { isJson, type Json, textOf, type WaiterApi } from '../../http/waiter-api.ts'
import { splitLines } from '../../output/split-lines.ts'
import { ask } from '../../status/status-api.ts'
import type { Built } from '../keys/rule.ts'
import { withRetries } from '../retry.ts'

export interface BuildRequest {
  readonly token: string
  readonly source: ReleaseId
  /** A build has either a command or the text of a Dockerfile. */
  readonly command?: string
  readonly dockerfile?: string
  /** The token that will be written. The build runs with its user, `env` and limits. */
  readonly description: Json
  /** The memory limit in MiB, if it is not the token's `mem`. */
  readonly mem: number | undefined
  /** The names of the token's secrets that the build gets. */
  readonly secrets?: readonly string[] | undefined
}

type Exposed = Pick<Built, 'port' | 'volumes'>

export interface MadeRelease extends Exposed {
  readonly release: ReleaseId
  /** False if nothing ran, as when an earlier build had the same inputs. */
  readonly built: boolean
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
const RESULTS: readonly unknown[] = ['built', 'pulled', 'unchecked', 'failed']
const OK = 200
const SERVICE_UNAVAILABLE = 503

/** Runs a build on the cluster and follows its output. A repeated request joins the build that is running. */
export async function runBuild(api: WaiterApi, request: BuildRequest, listener: BuildListener): Promise<MadeRelease> {
  const last = await withRetries(listener.tell, () => follow(api, '/builds', request, listener)).catch(async error => {
    if (error instanceof WaiterError && error.code === 'WTR_BUILD_FAILED')
      await nameWithheldSecrets(api, request, listener)
    throw error
  })
  const { release, cached } = last
  if (!isReleaseId(release)) throw cliError('unreachable', 'The build ended without a release.')
  return { release, built: cached !== true, ...readExposed(last) }
}

async function nameWithheldSecrets(api: WaiterApi, request: BuildRequest, { tell }: BuildListener): Promise<void> {
  if (request.dockerfile !== undefined) return
  // A new token has no list, and no failure to get it may hide that of the build.
  const answer = await ask(api, 'GET /token-secrets', { token: request.token }).catch(() => undefined)
  const names = (answer?.secrets ?? []).map(({ name }) => name).filter(name => !request.secrets?.includes(name))
  if (names.length === 0) return
  tell(
    `The build did not get these secrets: ${names.join(', ')}. If it needs one, list it under build-secrets in ${APP_FILE}.`,
  )
}

/** Has one of Waiter's hosts pull an image, unless another platform will run it. A pulled image is named with its digest. */
export async function checkImage(
  api: WaiterApi,
  request: Pick<BuildRequest, 'token' | 'description'> & { readonly image: string },
  listener: BuildListener,
): Promise<Exposed & { readonly image: string; readonly runsAsPods: boolean }> {
  const last = await withRetries(listener.tell, () => follow(api, '/image-check', request, listener))
  return { image: textOf(last, 'image') || request.image, runsAsPods: last['pods'] === true, ...readExposed(last) }
}

function readExposed({ port, volumes }: Json): Exposed {
  return { ...(typeof port === 'number' && { port }), ...(Array.isArray(volumes) && { volumes: volumes.map(String) }) }
}

/** Shows the events of a build or a pull, and returns the last one. @throws WaiterError if that is a failure */
async function follow(api: WaiterApi, path: string, request: object, { tell, show }: BuildListener): Promise<Json> {
  let last: Json = {}
  const output = splitLines(LINE_CHARS_MAX, line => show(cleanLine(line)))
  const events = splitLines(EVENT_CHARS_MAX, line => {
    const event = parseEvent(line)
    const { kind } = event
    if (kind === 'started') tell('Building.')
    if (kind === 'output') output.write(textOf(event, 'text'))
    if (RESULTS.includes(kind)) last = event
  })
  const decoder = new StringDecoder()
  const call: ApiRequest = {
    method: 'POST',
    path,
    body: JSON.stringify(request),
    readTimeoutMs: SILENCE_MS,
    download: async piece => events.write(decoder.write(piece)),
  }
  const answer = await api.send(call).finally(() => {
    events.end()
    output.end()
  })
  if (answer.status !== OK) throw refusal(api.cluster, call, answer)
  const { kind, retryable } = last
  if (kind === undefined) throw cliError('unreachable', 'The connection ended before the result came.')
  if (kind !== 'failed') return last
  throw new WaiterError(textOf(last, 'message'), {
    code: textOf(last, 'code'),
    details: { 'exit-code': last['exit-code'] },
    ...(retryable === true && { status: SERVICE_UNAVAILABLE }),
  })
}

/** Returns an empty event for a line that was cut off. */
function parseEvent(line: string): Json {
  const event: unknown = attempt(() => JSON.parse(line))
  return isJson(event) ? event : {}
}

/** Removes colours, and keeps only the last state of a progress bar. */
function cleanLine(line: string): string {
  return stripVTControlCharacters(line).trimEnd().split('\r').at(-1) ?? ''
}
