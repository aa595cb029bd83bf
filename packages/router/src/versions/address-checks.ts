import { BoundedMap, type Millis } from '@waiter/base'
import type { Exchange, RenamedHost } from '@waiter/proxy'
import type { Descriptor } from '@waiter/services'
import type { Slot } from '@waiter/slots'
import type { askPage, Page } from '../http/ask-page.ts'
import type { ServiceRuntime } from '../services/service-runtime.ts'
import { followsOrigin, isSamePage, mayBeRepeated, REFUSALS, type Reach } from './compare-hosts.ts'

const FINDINGS_MAX = 10_000
/** The first request to an address waits at most this long for the check. */
const CHECK_MS_MAX = 3_000
/** A changed secret may change what an application accepts. */
const CHECK_AGAIN_MS = 600_000
const RETRY_MS = 30_000
/** The most paths that are tried for one address until its next check. */
const PATHS_MAX = 8
const FORBIDDEN = 403

/** A request to the address of a version, with the instance that gets it. */
export interface AddressedRequest {
  readonly parts: { readonly exchange: Exchange; readonly descriptor: Descriptor; readonly runtime: ServiceRuntime }
  readonly address: RenamedHost
  readonly slot: Pick<Slot, 'host' | 'port'>
}

export interface AddressChecksOptions {
  readonly askPage: typeof askPage
  readonly isHttps: (exchange: Exchange) => boolean
  /** Renders Waiter's credentials and the caller's address, so that a check gets no further than its caller would. */
  readonly linesOf: (parts: AddressedRequest['parts']) => string
  readonly nowMs: () => Millis
}

interface Finding {
  /** Undefined while every path that was tried has been refused under both names. */
  reach: Reach | undefined
  /** The path that has decided it. */
  path: string
  /** True once the application has refused a form or a WebSocket with the address. */
  checksOrigin: boolean
  dueAtMs: Millis
  readonly tried: Set<string>
  pending: Promise<void> | undefined
}

/**
 * Finds out whether the application of a version accepts its address as its host name. It asks an instance for one page
 * under both names. In doubt, the application gets the token's name, with which it is known to work.
 */
export class AddressChecks {
  readonly #options: AddressChecksOptions
  readonly #findings = new BoundedMap<string, Finding>(FINDINGS_MAX)

  constructor(options: AddressChecksOptions) {
    this.#options = options
  }

  /** Begins a check if one is due. Returns a promise, which never rejects, if the request must wait for it. */
  prepare(request: AddressedRequest): Promise<void> | undefined {
    if (forcedReach(request) !== undefined) return undefined
    const finding = this.#find(request)
    const isDue = finding.pending === undefined && this.#options.nowMs() >= finding.dueAtMs
    if (isDue) {
      finding.dueAtMs = this.#options.nowMs() + CHECK_AGAIN_MS
      finding.tried.clear()
    }
    const paths = [...(isDue ? [finding.path] : []), ...(finding.reach === undefined ? ownPathOf(request) : [])]
    this.#try(
      finding,
      paths,
      async (path, ask) => {
        const reach = await this.#judge(request, ask)
        if (reach !== undefined) Object.assign(finding, { reach, path })
        return reach !== undefined
      },
      request,
    )
    return finding.reach === undefined ? finding.pending : undefined
  }

  reachOf(request: AddressedRequest): Reach {
    const forced = forcedReach(request)
    if (forced !== undefined) return forced
    const { reach = 'none', checksOrigin } = this.#find(request)
    return reach === 'all' && checksOrigin ? 'pages' : reach
  }

  /** Learns from the answer to a request that has carried the address. One page cannot show all that an application checks. */
  noteAnswer(request: AddressedRequest, status: number): void {
    if (!REFUSALS.has(status) || forcedReach(request) !== undefined) return
    const finding = this.#find(request)
    if (status === FORBIDDEN && request.parts.exchange.head.has('origin')) finding.checksOrigin = true
    this.#try(
      finding,
      ownPathOf(request),
      async (path, ask) => {
        const { from, to } = request.address
        if ((await ask(to)).status !== (await ask(from)).status) Object.assign(finding, { reach: 'none', path })
        return true
      },
      request,
    )
  }

  #find({ parts: { exchange, descriptor }, address }: AddressedRequest): Finding {
    const { records, version } = descriptor.discovery
    const key = [records[0]?.token, version?.found?.id, address.from, this.#options.isHttps(exchange)].join(' ')
    let finding = this.#findings.get(key)
    if (finding === undefined) {
      finding = { reach: undefined, path: '/', checksOrigin: false, dueAtMs: 0, tried: new Set(), pending: undefined }
      this.#findings.set(key, finding)
    }
    return finding
  }

  /** Tries the new ones of these paths in turn, until `decide` returns true. Only one such run is under way at a time. */
  #try(
    finding: Finding,
    paths: readonly string[],
    decide: (path: string, ask: Ask) => Promise<boolean>,
    request: AddressedRequest,
  ): void {
    const { tried } = finding
    if (finding.pending !== undefined || tried.size >= PATHS_MAX || paths.every(path => tried.has(path))) return
    const { nowMs, linesOf } = this.#options
    const [untilMs, lines] = [nowMs() + CHECK_MS_MAX, linesOf(request.parts)]
    const run = async (): Promise<void> => {
      for (const path of paths) {
        if (tried.has(path)) continue
        tried.add(path)
        if (await decide(path, (host, more) => this.#ask(request, { path, host, untilMs, lines }, more))) return
      }
    }
    finding.pending = run()
      .catch(() => Object.assign(finding, { reach: finding.reach ?? 'none', dueAtMs: nowMs() + RETRY_MS }))
      .then(() => {
        finding.pending = undefined
      })
  }

  async #judge(request: AddressedRequest, ask: Ask): Promise<Reach | undefined> {
    const { address, parts } = request
    const [named, addressed] = [await ask(address.to), await ask(address.from)]
    const isSame = isSamePage(named, addressed, address)
    if (isSame !== true) return isSame === false ? 'none' : undefined
    const origin = `${this.#schemeOf(parts.exchange)}://${authorityOf(address.from, parts.exchange)}`
    const { cmd, env } = parts.descriptor.effective
    if (!followsOrigin(addressed, origin, address, JSON.stringify([cmd, env]))) return 'pages'
    return (await ask(address.from, { origin })).status === addressed.status ? 'all' : 'pages'
  }

  #ask(
    { parts, slot }: AddressedRequest,
    page: { path: string; host: string; untilMs: Millis; lines: string },
    more = {},
  ): Promise<Page> {
    const { askPage, nowMs } = this.#options
    const authority = authorityOf(page.host, parts.exchange)
    const fields = [...page.lines.matchAll(/^([^:]+): (.*)$/gm)].map(([, name, value]) => [name!.trim(), value])
    const headers = {
      ...Object.fromEntries(fields),
      accept: 'text/html, */*',
      'user-agent': 'waiter-address-check',
      'x-forwarded-host': authority,
      'x-forwarded-proto': this.#schemeOf(parts.exchange),
      ...more,
    }
    const [proto, timeoutMs] = [parts.runtime.backendProto, Math.max(1, page.untilMs - nowMs())]
    return askPage({ proto, host: slot.host, port: slot.port, path: page.path, authority, headers, timeoutMs })
  }

  #schemeOf(exchange: Exchange): string {
    return this.#options.isHttps(exchange) ? 'https' : 'http'
  }
}

/** Requests one path under a host name. */
type Ask = (host: string, headers?: Readonly<Record<string, string>>) => Promise<Page>

function forcedReach({ parts }: AddressedRequest): Reach | undefined {
  const wish = parts.descriptor.discovery.metadata['version-host']
  return wish && (wish === 'address' ? 'all' : 'none')
}

function ownPathOf({ parts: { exchange } }: AddressedRequest): readonly string[] {
  const { method, path, isUpgrade } = exchange.head
  return !isUpgrade && mayBeRepeated(method, path) ? [path] : []
}

function authorityOf(host: string, { head }: Exchange): string {
  return host + (/:\d+$/.exec(head.authority)?.[0] ?? '')
}
