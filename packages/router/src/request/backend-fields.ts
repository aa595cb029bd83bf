import type { Exchange, RequestHead } from '@waiter/proxy'
import { computeTokenMetadata, type Descriptor, forwardsAuthorization, type ServicesConfig } from '@waiter/services'
import type { Identity } from '../client/identity.ts'
import type { RequestAuthentication } from '../auth/request-authentication.ts'
import type { ServiceRuntime } from '../services/service-runtime.ts'
import type { ServiceTable } from '../services/service-table.ts'
import type { TokenReplica } from '../tokens/token-replica.ts'
import type { ForwardedFields } from './forwarded-fields.ts'
import { joinLines, viaOf } from '../http/headers.ts'

const AUTHORIZATION = 'authorization'
/** Where a service finds Waiter's credentials when `authorization` is the client's own. Clients cannot send such a field. */
const WAITER_AUTHORIZATION = 'x-waiter-authorization'
/** What Waiter shows to a service: the service's own password. */
const SERVICE_CREDENTIALS = /^waiter:[0-9a-f]{64}$/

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
}

/** A request on its way to a service. */
export interface OutgoingParts {
  readonly exchange: Exchange
  readonly runtime: ServiceRuntime
  readonly identity: Identity | undefined
  /** Of `authorizationFor`. */
  readonly authorization: string | undefined
}

/** The lines that a service finds in a request beside the client's own. */
export class BackendFields {
  readonly #options: BackendFieldsOptions
  readonly #viaByVersion: Readonly<Record<RequestHead['httpVersion'], string>>

  constructor(options: BackendFieldsOptions) {
    this.#options = options
    const via = (version: string): string => options.renderHeader('via', viaOf(version, options))
    this.#viaByVersion = { '1.0': via('1.0'), '1.1': via('1.1'), '2.0': via('2.0') }
  }

  /**
   * The client's `authorization` as the service may see it: empty if there is none, or one that Waiter itself would take.
   * Undefined: the service finds Waiter's credentials there.
   */
  authorizationFor(exchange: Exchange, descriptor: Descriptor): string | undefined | Promise<string> {
    if (!this.forwards(descriptor)) return undefined
    return exchange.hasWithheldFields ? this.clientAuthorization(exchange.head) : ''
  }

  clientAuthorization(head: RequestHead): string | Promise<string> {
    let lines = ''
    const verdicts: (boolean | Promise<boolean>)[] = []
    head.forEach((name, value) => {
      if (name.toLowerCase() !== AUTHORIZATION) return
      lines += this.#options.renderHeader(name, value)
      verdicts.push(isServiceCredential(value) || this.#options.authentication.holdsCredential(value, head.host))
    }, AUTHORIZATION)
    if (verdicts.includes(true) || isForThisHopOnly(head)) return ''
    if (verdicts.every(verdict => verdict === false)) return lines
    return Promise.all(verdicts).then(settled => (settled.includes(true) ? '' : lines))
  }

  /** Waiter's credentials, who asks, and the way that the request came. */
  linesOf({ exchange, runtime, identity, authorization }: OutgoingParts): string {
    const isForwarding = authorization !== undefined
    const via = this.#viaByVersion[exchange.head.httpVersion]
    const known = runtime.requestLines
    const isSame = known?.via === via && known.identity === identity && known.isForwarding === isForwarding
    const shared = isSame ? known.lines : this.#renderShared(runtime, identity, isForwarding, via)
    return shared + (authorization ?? '') + this.#options.forwarded.linesOf(exchange)
  }

  /** @param isForwarding `authorization` is the client's own */
  #credentialsFor(runtime: ServiceRuntime, isForwarding: boolean): readonly [name: string, value: string] {
    // Deriving a password costs more than everything else here.
    runtime.credentials ??= Buffer.from(`waiter:${this.#options.passwordFor(runtime.id)}`).toString('base64')
    return [isForwarding ? WAITER_AUTHORIZATION : AUTHORIZATION, `Basic ${runtime.credentials}`]
  }

  /** The same for every request of one user to a service. */
  #renderShared(runtime: ServiceRuntime, identity: Identity | undefined, isForwarding: boolean, via: string): string {
    const credentials = this.#options.renderHeader(...this.#credentialsFor(runtime, isForwarding))
    const lines = joinLines(credentials, identity?.requestLines ?? '', via)
    runtime.requestLines = { identity, isForwarding, via, lines }
    return lines
  }

  /** Does the service get the client's own `authorization`? */
  forwards(descriptor: Descriptor): boolean {
    const { discovery, effective, serviceId } = descriptor
    if (!discovery.hasRawServiceId || discovery.records.length > 0) return descriptor.forwardsAuthorization
    // Asked for by its id, a service gets what it gets through its tokens.
    const { services, table, tokens } = this.#options
    const sources = table.get(serviceId)?.summary?.sourceTokens.flat() ?? []
    return sources.every(({ token, version }) => {
      const record = tokens.find(token)?.record
      if (record === undefined) return true
      const records = [{ token, version, record }]
      return forwardsAuthorization({ metadata: computeTokenMetadata(record, services), records }, effective)
    })
  }
}

function isServiceCredential(authorization: string): boolean {
  const [, encoded] = /^basic +([\w+/=]+)$/i.exec(authorization) ?? []
  return encoded !== undefined && SERVICE_CREDENTIALS.test(Buffer.from(encoded, 'base64').toString())
}

/** The client's connection field names it: it is not for those behind the next proxy (RFC 9110 §7.6.1). */
function isForThisHopOnly(head: RequestHead): boolean {
  const options = head.get('connection')?.toLowerCase() ?? ''
  return options.includes(AUTHORIZATION) && options.split(',').some(option => option.trim() === AUTHORIZATION)
}
