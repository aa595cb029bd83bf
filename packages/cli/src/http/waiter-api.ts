import type { Cluster } from '../config/cluster.ts'
import { cliError } from '../errors.ts'
import type { WaiterClient } from './client.ts'
import type { ApiAnswer, ApiRequest } from './messages.ts'
import { labelOf, readWaiterError, refusal } from './problems.ts'

const CLUSTER_URL = 'x-waiter-cluster-url'

/** A JSON object from a response, with keys as on the wire. */
export type Json = Readonly<Record<string, unknown>>

/** A token's current stored state. */
export interface StoredToken {
  readonly etag: string
  /** The token's body, including metadata such as `cluster`, `last-update-time` and `deleted`. */
  readonly body: Json
  /** The URL at which pods reach the token, if it has a DNS name in a Kubernetes cluster. */
  readonly clusterUrl?: string | undefined
  /** True if a version of the token has a tag. */
  readonly hasTags?: boolean
}

/** Part of a file. */
export interface FilePiece {
  readonly bytes: Buffer
  /** The position of these bytes in the file. */
  readonly offset: number
  /** The size of the whole file. */
  readonly size: number
}

/** Identifies a file in an instance's working directory. */
export interface FileAddress {
  readonly serviceId: string
  readonly instanceId: string
  readonly host: string
  readonly file: string
}

/**
 * The read timeout for snapshots. No data arrives while the server reads or writes up to 4 GiB of tokens at a few
 * megabytes per second.
 */
const SNAPSHOT_MS = 1_800_000
const NOT_FOUND = 404
const PARTIAL = 206
const UNSATISFIABLE = 416
/**
 * How much longer than a ping's timeout the client waits for the response. The server needs up to 6 s to query all
 * routers, and the response needs time to arrive.
 */
const PING_SLACK_MS = 15_000
/** The longest time that the server waits within one API call, such as a ping. A longer wait takes several calls. */
export const CALL_MS_MAX = 3_600_000
/** The highest timeout that the server accepts when it kills a service and waits for the routers to drop it. */
const KILL_MS_MAX = 300_000

/** A typed client for Waiter's API. It throws on every unexpected response. */
export class WaiterApi {
  readonly #client: WaiterClient

  constructor(client: WaiterClient) {
    this.#client = client
  }

  get cluster(): Cluster {
    return this.#client.cluster
  }

  /** Returns the user as whom Waiter authenticates this client. */
  async whoAmI(): Promise<string> {
    return (await this.#expect({ method: 'GET', path: '/waiter-auth' })).body.toString('utf8').trim()
  }

  /** @param wanted set `isDeletedWanted` to include a deleted token */
  async readToken(
    token: string,
    wanted: { readonly isDeletedWanted?: boolean; readonly isOneOfMany?: boolean } = {},
  ): Promise<StoredToken | undefined> {
    const include = wanted.isDeletedWanted === true ? ['metadata', 'deleted'] : ['metadata']
    const request: ApiRequest = {
      method: 'GET',
      path: `/token?${query({ token, include })}`,
      isOneOfMany: wanted.isOneOfMany === true,
    }
    const answer = await this.#client.send(request)
    if (isAbsent(answer)) return undefined
    return {
      etag: answer.header('etag') ?? '',
      body: this.#json(request, answer),
      clusterUrl: answer.header(CLUSTER_URL),
      hasTags: answer.header('x-waiter-tags') !== undefined,
    }
  }

  /** Sends any request and parses its JSON response. */
  async call(request: ApiRequest): Promise<unknown> {
    return this.#parse(request, await this.#client.send(request))
  }

  /** Sends any request, and returns its response whatever the status is. */
  async send(request: ApiRequest): Promise<ApiAnswer> {
    return await this.#client.send(request)
  }

  /** Passes a response of any size on in pieces. */
  async download(path: string, take: (piece: Buffer) => Promise<void>): Promise<void> {
    await this.#expect({ method: 'GET', path, download: take, readTimeoutMs: SNAPSHOT_MS })
  }

  /** Reads the server's effective configuration. */
  async readSettings(): Promise<Json> {
    return await this.#object({ method: 'GET', path: '/settings' })
  }

  /** Returns the server's own cluster name, which its tokens record as `cluster`. */
  async clusterName(): Promise<string> {
    return textOf(objectOf(await this.readSettings(), 'cluster-config'), 'name')
  }

  /**
   * Replaces a token, or creates it if `etag` is empty.
   *
   * @param mode `admin` writes as an administrator, who may set every key
   * @param deployment the id of the open deployment to which the write belongs
   * @returns the new etag, the operation's result, and warnings about parameters that have no effect
   */
  async writeToken(
    token: string,
    body: Json,
    etag: string,
    mode?: 'admin',
    deployment?: string,
  ): Promise<WrittenToken> {
    const request: ApiRequest = {
      method: 'POST',
      path: `/token?${query({ token, 'update-mode': mode, deployment })}`,
      headers: { 'if-match': etag },
      body: JSON.stringify(body),
    }
    const answer = await this.#expect(request)
    return {
      etag: answer.header('etag') ?? '',
      result: answer.header('x-waiter-operation-result') ?? '',
      warnings: warningsOf(this.#json(request, answer)),
      clusterUrl: answer.header(CLUSTER_URL),
    }
  }

  /**
   * @param how `isHard` also erases the token's history, and is for administrators only
   * @returns the server's notices, such as where the token's data remains
   */
  async deleteToken(
    token: string,
    etag: string,
    how: { readonly isHard?: boolean; readonly isOrphan?: boolean; readonly breaksLinks?: boolean } = {},
  ): Promise<readonly string[]> {
    const hardDelete = how.isHard === true ? 'true' : undefined
    const orphan = how.isOrphan === true ? 'true' : undefined
    const breakLinks = how.breaksLinks === true ? 'true' : undefined
    const path = `/token?${query({ token, 'hard-delete': hardDelete, orphan, 'break-links': breakLinks })}`
    return warningsOf(await this.#object({ method: 'DELETE', path, headers: { 'if-match': etag } }))
  }

  /** Returns the token that a promotion writes, and names the settings in it that are newer than the trial. */
  async planPromotion(
    token: string,
    tag: string,
  ): Promise<{ readonly body: Json; readonly newer: string | undefined }> {
    const request: ApiRequest = { method: 'GET', path: `/token-promotion?${query({ token, tag })}` }
    const answer = await this.#client.send(request)
    return { body: this.#json(request, answer), newer: answer.header('x-waiter-newer-settings') }
  }

  async listTokens(parameters: Query): Promise<readonly Json[]> {
    return await this.#list(`/tokens?${query(parameters)}`)
  }

  /** Lists a token's services for all users, most recently requested first. */
  async listServicesOf(token: string, more: Query = {}): Promise<readonly Json[]> {
    const services = await this.#list(`/apps?${query({ 'run-as-user': '*', token: literalPattern(token), ...more })}`)
    return services.toSorted((a, b) => textOf(b, 'last-request-time').localeCompare(textOf(a, 'last-request-time')))
  }

  /** Reads the leader's request counts for a token, per interval. */
  async readDemand(token: string, sinceSeconds: number): Promise<Json> {
    const path = `/token-demand?${query({ token, 'since-secs': `${sinceSeconds}` })}`
    return await this.#object({ method: 'GET', path })
  }

  async readService(serviceId: string): Promise<Json | undefined> {
    const request: ApiRequest = { method: 'GET', path: `/apps/${encodeURIComponent(serviceId)}` }
    const answer = await this.#client.send(request)
    return isAbsent(answer) ? undefined : this.#json(request, answer)
  }

  /**
   * Stops a service.
   *
   * @param timeoutMs how long Waiter waits for its routers to drop the service
   * @returns undefined if the service has already stopped
   */
  async killService(serviceId: string, timeoutMs: number): Promise<Json | undefined> {
    const request: ApiRequest = {
      method: 'DELETE',
      path: `/apps/${encodeURIComponent(serviceId)}?${query({ timeout: String(Math.min(timeoutMs, KILL_MS_MAX)) })}`,
      readTimeoutMs: timeoutMs + PING_SLACK_MS,
    }
    const answer = await this.#client.send(request)
    const isGone = answer.status === NOT_FOUND && answer.body.includes('"no-such-service-exists"')
    return isGone ? undefined : this.#json(request, answer)
  }

  /** Replaces or stops an instance, and returns Waiter's report of the result. */
  async signalInstance(address: {
    readonly serviceId: string
    readonly instanceId: string
    readonly kind: 'expire' | 'kill'
    readonly isForced?: boolean
    readonly timeoutMs?: number | undefined
  }): Promise<{ readonly isDone: boolean; readonly message: string }> {
    const { serviceId, instanceId, kind, isForced, timeoutMs } = address
    const search = query({
      force: isForced === true ? 'true' : undefined,
      timeout: timeoutMs === undefined ? undefined : String(Math.min(timeoutMs, CALL_MS_MAX)),
    })
    const path = `/apps/${encodeURIComponent(serviceId)}/instance/${encodeURIComponent(instanceId)}/${kind}`
    const request: ApiRequest = {
      method: 'POST',
      path: search === '' ? path : `${path}?${search}`,
      ...(timeoutMs === undefined ? {} : { readTimeoutMs: timeoutMs + PING_SLACK_MS }),
    }
    const answer = await this.#client.send(request)
    const isSaid = answer.status === NOT_FOUND && readWaiterError(answer) === undefined
    const said = objectOf(this.#json(request, isSaid ? { ...answer, status: 200 } : answer), 'signal-response')
    return { isDone: said['success'] === true, message: textOf(said, 'message') }
  }

  /** Lists the control nodes. */
  async readMembers(): Promise<Json> {
    return await this.#object({ method: 'GET', path: '/cluster/members' })
  }

  async readPlatforms(): Promise<Json> {
    return await this.#object({ method: 'GET', path: '/cluster/platforms' })
  }

  async restoreSnapshot(file: NonNullable<ApiRequest['upload']>, force: boolean, token?: string): Promise<Json> {
    return await this.#object({
      method: 'POST',
      path:
        token === undefined
          ? `/cluster/restore?${query({ force: String(force) })}`
          : `/cluster/restore-token?${query({ token })}`,
      headers: { 'content-type': 'application/octet-stream' },
      upload: file,
      readTimeoutMs: SNAPSHOT_MS,
    })
  }

  async recoverTokens(acceptsLoss: boolean): Promise<Json> {
    const path = `/cluster/recover?${query({ 'accept-loss': String(acceptsLoss) })}`
    return await this.#object({ method: 'POST', path, readTimeoutMs: SNAPSHOT_MS })
  }

  /** @returns the server's description of the result */
  async changeDraining(kind: 'drain' | 'undrain', node: string): Promise<string> {
    return textOf(await this.#object({ method: 'POST', path: `/${kind}?${query({ node })}` }), 'result')
  }

  async leave(node: string, force: boolean): Promise<void> {
    await this.#expect({ method: 'POST', path: `/cluster/leave?${query({ node, force: String(force) })}` })
  }

  /** Transfers leadership, and resolves once `node` is the leader. */
  async transferLeader(node: string): Promise<Json> {
    return await this.#object({ method: 'POST', path: `/cluster/transfer-leader?${query({ node })}` })
  }

  /**
   * Starts a service if needed, and requests its health check page.
   * @param target a token name, or a service id with the prefix `^SERVICE-ID#`
   */
  async ping(target: string, timeoutMs: number, { asMe }: { readonly asMe?: boolean | undefined }): Promise<Json> {
    return await this.#object({
      method: 'GET',
      path: asMe === true ? '/waiter-ping' : '/waiter-ping?for-owner=true',
      headers: { 'x-waiter-token': target, 'x-waiter-timeout': String(timeoutMs) },
      readTimeoutMs: timeoutMs + PING_SLACK_MS,
    })
  }

  /**
   * Reads part of a file: the last `tailBytes` bytes, or everything from offset `from`.
   *
   * @returns undefined if there is no such file
   */
  async readFile(
    address: FileAddress,
    range: { readonly tailBytes: number } | { readonly from: number },
  ): Promise<FilePiece | undefined> {
    const { serviceId, instanceId, host, file } = address
    const bytes = 'from' in range ? `bytes=${range.from}-` : `bytes=-${range.tailBytes}`
    const request: ApiRequest = {
      method: 'GET',
      path: `/apps/${encodeURIComponent(serviceId)}/logs?${query({ 'instance-id': instanceId, host, file })}`,
      headers: { range: bytes },
    }
    const answer = await this.#client.send(request)
    if (isAbsent(answer)) return undefined
    const [, first, total] = /^bytes (?:\*|(\d+)-\d+)\/(\d+)$/.exec(answer.header('content-range') ?? '') ?? []
    if (answer.status === UNSATISFIABLE && total !== undefined)
      return { bytes: Buffer.alloc(0), offset: Number(total), size: Number(total) }
    if (answer.status === PARTIAL && first !== undefined)
      return { bytes: answer.body, offset: Number(first), size: Number(total) }
    if (answer.status !== 200) throw refusal(this.cluster, request, answer)
    // A server without range support sends the whole file.
    const offset = 'from' in range ? Math.min(range.from, answer.body.length) : 0
    return { bytes: answer.body.subarray(offset), offset, size: answer.body.length }
  }

  /** Reads one page of `/logs`. Returns undefined if the log or the endpoint does not exist. */
  async readLog(parameters: Query): Promise<Json | undefined> {
    const request: ApiRequest = { method: 'GET', path: `/logs?${query(parameters)}` }
    const answer = await this.#client.send(request)
    return isAbsent(answer) ? undefined : this.#json(request, answer)
  }

  async #expect(request: ApiRequest): Promise<ApiAnswer> {
    const answer = await this.#client.send(request)
    if (answer.status !== 200) throw refusal(this.cluster, request, answer)
    return answer
  }

  async #object(request: ApiRequest): Promise<Json> {
    return this.#json(request, await this.#client.send(request))
  }

  async #list(path: string): Promise<readonly Json[]> {
    const request: ApiRequest = { method: 'GET', path }
    const parsed: unknown = this.#parse(request, await this.#client.send(request))
    if (Array.isArray(parsed)) return parsed.filter(isJson)
    throw this.#strange(request, 'a list')
  }

  #json(request: ApiRequest, answer: ApiAnswer): Json {
    const parsed = this.#parse(request, answer)
    if (isJson(parsed)) return parsed
    throw this.#strange(request, 'an object')
  }

  #parse(request: ApiRequest, answer: ApiAnswer): unknown {
    if (answer.status !== 200) throw refusal(this.cluster, request, answer)
    try {
      return JSON.parse(answer.body.toString('utf8'))
    } catch {
      throw this.#strange(request, 'JSON')
    }
  }

  #strange(request: ApiRequest, wanted: string): Error {
    const path = request.path.replace(/\?.*/s, '')
    return cliError(
      'refused',
      `${labelOf(this.cluster)} answered ${path} with something that is not ${wanted}. Is that a Waiter?`,
    )
  }
}

/** The result of writing a token. */
export interface WrittenToken extends Pick<StoredToken, 'clusterUrl'> {
  readonly etag: string
  readonly result: string
  readonly warnings: readonly string[]
}

type Query = Readonly<Record<string, string | readonly string[] | undefined>>

export function query(parameters: Query): string {
  const search = new URLSearchParams()
  for (const [name, value] of Object.entries(parameters))
    for (const one of value === undefined ? [] : typeof value === 'string' ? [value] : value) search.append(name, one)
  return search.toString()
}

/**
 * Returns true for a 404 with Waiter's error body. Any other 404 may come from a different server, so it does not show
 * that the object is missing.
 */
function isAbsent(answer: ApiAnswer): boolean {
  return answer.status === NOT_FOUND && readWaiterError(answer) !== undefined
}

/** Escapes text for a regular expression, because token names can contain dots and dollar signs. */
function literalPattern(text: string): string {
  return text.replaceAll(/[.$^*+?()[\]{}|\\]/g, '\\$&')
}

export function isJson(value: unknown): value is Json {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** Returns a string field, or an empty string if it is missing. */
export function textOf(object: Json, key: string): string {
  const value = object[key]
  return typeof value === 'string' ? value : ''
}

/** Returns an object field, or an empty object if it is missing. */
export function objectOf(object: Json, key: string): Json {
  const value = object[key]
  return isJson(value) ? value : {}
}

/** Returns a field that lists objects, or an empty list if it is missing. */
export function listOf(object: Json, key: string): readonly Json[] {
  const value = object[key]
  return Array.isArray(value) ? value.filter(isJson) : []
}

/** Returns a numeric field, or 0 if it is missing. */
export function numberOf(object: Json, key: string): number {
  const value = object[key]
  return typeof value === 'number' ? value : 0
}

function warningsOf({ warnings }: Json): readonly string[] {
  return Array.isArray(warnings) ? warnings.filter(warning => typeof warning === 'string') : []
}
