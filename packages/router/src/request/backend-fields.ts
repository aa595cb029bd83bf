import type { Identity, RequestAuthentication } from '@waiter/auth'
import type { Exchange, RequestHead } from '@waiter/proxy'
import {
  type AuthorizationMode,
  chooseAuthorizationMode,
  computeTokenMetadata,
  type Descriptor,
  type ServicesConfig,
} from '@waiter/services'
import { joinLines, viaOf } from '../http/headers.ts'
import { linkOf } from '../links/link-of.ts'
import { endsWithLoopback, type FrontEnds, HOP_HEADER, isLoopback } from '../routes/front-ends.ts'
import type { ServiceRuntime } from '../services/service-runtime.ts'
import type { ServiceTable } from '../services/service-table.ts'
import type { TokenReplica } from '../tokens/token-replica.ts'
import type { ForwardedFields } from './forwarded-fields.ts'

const AUTHORIZATION = 'authorization'
/** The header that carries Waiter's credentials when `authorization` carries the client's. Clients cannot set it. */
const WAITER_AUTHORIZATION = 'x-waiter-authorization'
/** The headers that carry Waiter's credentials, by mode, if the client's `authorization` is not forwarded. */
const CREDENTIAL_FIELDS: Readonly<Record<AuthorizationMode, readonly string[]>> = {
  waiter: [AUTHORIZATION],
  client: [WAITER_AUTHORIZATION],
  'client-or-waiter': [AUTHORIZATION, WAITER_AUTHORIZATION],
}
/**
 * The authorization modes in order of precedence. If a service's tokens set different modes, the earliest in this list
 * wins, because it is the least likely to fail the service's own authentication.
 */
const MODES_BY_PRECEDENCE: readonly AuthorizationMode[] = ['waiter', 'client-or-waiter', 'client']
/** Matches the credentials that Waiter sends to a service, which contain the service's own password. */
const SERVICE_CREDENTIALS = /^waiter:[0-9a-f]{64}$/

/** The `authorization` that a service receives with one request. */
export interface BackendAuthorization {
  readonly mode: AuthorizationMode
  /** The client's `authorization` header lines. Empty if it sent none that the service may see. */
  readonly clientLines: string
}

/** The backend authorization for each mode when no client credential is forwarded. */
export const WITHOUT_CLIENT: Readonly<Record<AuthorizationMode, BackendAuthorization>> = {
  waiter: { mode: 'waiter', clientLines: '' },
  client: { mode: 'client', clientLines: '' },
  'client-or-waiter': { mode: 'client-or-waiter', clientLines: '' },
}

export interface BackendFieldsOptions {
  readonly renderHeader: (name: string, value: string) => string
  readonly passwordFor: (serviceId: string) => string
  readonly routerId: string
  readonly version: string
  readonly services: ServicesConfig
  readonly table: Pick<ServiceTable, 'get'>
  readonly tokens: Pick<TokenReplica, 'find'>
  readonly authentication: Pick<RequestAuthentication, 'holdsCredential'>
  readonly forwarded: Pick<ForwardedFields, 'linesOf'>
  readonly frontEnds: Pick<FrontEnds, 'isOf' | 'seal'>
}

/** A request on its way to a service. */
export interface OutgoingParts {
  readonly exchange: Exchange
  readonly runtime: ServiceRuntime
  readonly identity: Identity | undefined
  readonly authorization: BackendAuthorization
}

/** What the header lines that requests share depend on, besides the service. */
interface SharedFacts {
  readonly identity: Identity | undefined
  readonly mode: AuthorizationMode
  readonly via: string
  readonly isAfterLoopback: boolean
}

/** Renders the header lines that Waiter adds to a request for a service. */
export class BackendFields {
  readonly #options: BackendFieldsOptions
  readonly #viaByVersion: Readonly<Record<RequestHead['httpVersion'], string>>

  constructor(options: BackendFieldsOptions) {
    this.#options = options
    const via = (version: string): string => options.renderHeader('via', viaOf(version, options))
    this.#viaByVersion = { '1.0': via('1.0'), '1.1': via('1.1'), '2.0': via('2.0') }
  }

  authorizationFor(exchange: Exchange, descriptor: Descriptor): BackendAuthorization | Promise<BackendAuthorization> {
    return this.authorizationIn(this.modeOf(descriptor), exchange)
  }

  /** Determines the `authorization` to forward. Returns a promise only if a web token must be verified first. */
  authorizationIn(mode: AuthorizationMode, exchange: Exchange): BackendAuthorization | Promise<BackendAuthorization> {
    if (mode === 'waiter' || !exchange.hasWithheldFields) return WITHOUT_CLIENT[mode]
    const lines = this.#clientLines(exchange)
    return typeof lines === 'string' ? { mode, clientLines: lines } : lines.then(clientLines => ({ mode, clientLines }))
  }

  /** Renders the client's `authorization`, unless it holds a credential that Waiter itself would accept. A link takes none. */
  #clientLines(exchange: Exchange): string | Promise<string> {
    const { head } = exchange
    const isLogin = (value: string): boolean | Promise<boolean> =>
      linkOf(exchange) === undefined && this.#options.authentication.holdsCredential(value, head.host)
    let lines = ''
    const verdicts: (boolean | Promise<boolean>)[] = []
    head.forEach((name, value) => {
      if (name.toLowerCase() !== AUTHORIZATION) return
      lines += this.#options.renderHeader(name, value)
      verdicts.push(isServiceCredential(value) || isLogin(value))
    }, AUTHORIZATION)
    if (verdicts.includes(true) || isForThisHopOnly(head)) return ''
    if (verdicts.every(verdict => verdict === false)) return lines
    return Promise.all(verdicts).then(settled => (settled.includes(true) ? '' : lines))
  }

  /** Renders Waiter's credentials, the user's identity and the forwarding headers. */
  linesOf({ exchange, runtime, identity, authorization }: OutgoingParts): string {
    const { clientLines } = authorization
    const mode = clientLines === '' ? authorization.mode : 'client'
    const via = this.#viaByVersion[exchange.head.httpVersion]
    const { forwarded, frontEnds } = this.#options
    const isPassedOn =
      exchange.hasWithheldFields && frontEnds.isOf(runtime.definition.effective['run-as-user'], exchange)
    const chain = isPassedOn ? exchange.head.get('x-forwarded-for') : undefined
    const isAfterLoopback = chain ? endsWithLoopback(chain) : isLoopback(exchange.remoteAddress)
    const known = runtime.requestLines
    const isSame =
      known?.via === via &&
      known.identity === identity &&
      known.mode === mode &&
      known.isAfterLoopback === isAfterLoopback
    const shared = isSame ? known.lines : this.#renderShared(runtime, { identity, mode, via, isAfterLoopback })
    return shared + clientLines + forwarded.linesOf(exchange, isPassedOn)
  }

  /** Renders the lines of a request that Waiter makes itself: its credentials, and no user's identity. */
  ownLinesOf(runtime: ServiceRuntime, descriptor: Descriptor): string {
    const [mode, via] = [this.modeOf(descriptor), this.#viaByVersion['1.1']]
    return this.#renderShared(runtime, { identity: undefined, mode, via, isAfterLoopback: true })
  }

  /** Renders the lines that all requests of one user to a service share. */
  #renderShared(runtime: ServiceRuntime, { identity, mode, via, isAfterLoopback }: SharedFacts): string {
    const { renderHeader } = this.#options
    // Cache the secrets, because deriving them is the most expensive step here.
    const secrets = runtime.requestLines?.secrets ?? this.#deriveSecrets(runtime)
    const fields = CREDENTIAL_FIELDS[mode].map(name => renderHeader(name, secrets.password))
    const hop = isAfterLoopback ? secrets.afterLoopback : secrets.afterOthers
    const lines = joinLines(...fields, hop, identity?.requestLines ?? '', via)
    runtime.requestLines = { identity, mode, via, isAfterLoopback, lines, secrets }
    return lines
  }

  #deriveSecrets({ id: serviceId, definition }: ServiceRuntime) {
    const { passwordFor, renderHeader, frontEnds } = this.#options
    const user = definition.effective['run-as-user'] ?? ''
    const hopLine = (isAfterLoopback: boolean): string =>
      renderHeader(HOP_HEADER, frontEnds.seal({ serviceId, user, isAfterLoopback }))
    const password = `Basic ${Buffer.from(`waiter:${passwordFor(serviceId)}`).toString('base64')}`
    return { password, afterLoopback: hopLine(true), afterOthers: hopLine(false) }
  }

  /** Returns the authorization mode. A service that is named by its id gets the same mode as through its tokens. */
  modeOf({ authorizationMode, discovery, effective, serviceId }: Descriptor): AuthorizationMode {
    if (!discovery.hasRawServiceId || discovery.records.length > 0) return authorizationMode
    const { services, table, tokens } = this.#options
    const sources = table.get(serviceId)?.summary?.sourceTokens.flat() ?? []
    const modes = sources.flatMap(({ token, version }) => {
      const record = tokens.find(token)?.record
      if (record === undefined) return []
      const records = [{ token, version, record }]
      return chooseAuthorizationMode({ metadata: computeTokenMetadata(record, services), records }, effective)
    })
    return MODES_BY_PRECEDENCE.find(mode => modes.includes(mode)) ?? authorizationMode
  }
}

function isServiceCredential(authorization: string): boolean {
  const [, encoded] = /^basic +([\w+/=]+)$/i.exec(authorization) ?? []
  return encoded !== undefined && SERVICE_CREDENTIALS.test(Buffer.from(encoded, 'base64').toString())
}

/** Checks whether the `connection` header marks `authorization` as hop-by-hop (RFC 9110 §7.6.1). */
function isForThisHopOnly(head: RequestHead): boolean {
  const options = head.get('connection')?.toLowerCase() ?? ''
  return options.includes(AUTHORIZATION) && options.split(',').some(option => option.trim() === AUTHORIZATION)
}
