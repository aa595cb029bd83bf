import { BoundedMap, type Clocks, countOf, type Logger } from '@waiter/base'
import { foldHost, isWildcard, type SecretSealer, STORE_PREFIXES, type TokenRecord, wildcardOf } from '@waiter/services'
import type { CertificateStatus } from '@waiter/status'
import { type KeyValueStore, StoreMirror } from '@waiter/store/port'
import { describeCertificate } from '../decide/describe-certificate.ts'
import { type CertificateRecord, parseRecord } from '../decide/records.ts'
import { type NameRules, readTokenNames, WantedNames } from '../decide/wanted-names.ts'

/** How many TLS contexts a router process keeps. Each takes about 35 kB, and a millisecond to create again. */
export const CONTEXTS_MAX = 2_000
/** Anybody may call `/status`, so its warning is computed at most this often. */
const WARNING_MS = 1_000
const HTTPS_PORT = 443

export interface ServedCertificatesOptions<Context> {
  readonly rules: NameRules
  readonly store: KeyValueStore
  readonly sealer: SecretSealer
  /** Creates the TLS context of a certificate. */
  readonly load: (pem: { readonly cert: string; readonly key: string }) => Context
  readonly httpsPort: () => number | undefined
  readonly clock: Clocks
  readonly log: Logger
}

/**
 * A router's copy of the certificates and challenges in the store. It comes from any control node, like the router's
 * copy of the tokens, and stays in use while there is no leader.
 */
export class ServedCertificates<Context> {
  readonly #options: ServedCertificatesOptions<Context>
  readonly #wanted: WantedNames
  readonly #records: StoreMirror<CertificateRecord>
  /** The answers to the open HTTP-01 challenges, by their token. */
  readonly #answers = new Map<string, string>()
  /** The names whose key this router can decrypt. */
  readonly #readable = new Set<string>()
  readonly #contexts = new BoundedMap<string, { readonly context: Context | undefined }>(CONTEXTS_MAX)
  #warning: { readonly texts: readonly string[]; readonly atMs: number } | undefined

  constructor(options: ServedCertificatesOptions<Context>) {
    this.#options = options
    this.#wanted = new WantedNames(options.rules)
    this.#records = new StoreMirror({
      store: options.store,
      prefix: STORE_PREFIXES.certificates,
      parse: parseRecord,
      onChange: (name, before, after) => this.#changed(name, before, after),
      log: options.log,
    })
  }

  /** Resolves when the stored certificates have been read. */
  get ready(): Promise<void> {
    return this.#records.ready
  }

  /** Watches the store until `stop`. */
  run(): Promise<void> {
    return this.#records.run()
  }

  stop(): void {
    this.#records.stop()
  }

  setFileNames(names: readonly string[]): void {
    this.#wanted.setFileNames(names)
  }

  setToken(token: string, record: TokenRecord | undefined): void {
    this.#wanted.setToken(token, readTokenNames(token, record))
  }

  /** Returns the TLS context for a handshake, which is created at its first use. A handshake never causes an order. */
  find(serverName: string): Context | undefined {
    const host = foldHost(serverName)
    const name = this.#choose(host)
    if (!this.#readable.has(name)) return undefined
    let loaded = this.#contexts.get(name)
    if (loaded === undefined) {
      loaded = { context: this.#load(name) }
      this.#contexts.set(name, loaded)
    }
    return loaded.context
  }

  /** Returns true if the certificate that `find` gives this name has not expired. */
  isValid(serverName: string): boolean {
    return this.#expiryOf(this.#choose(foldHost(serverName))) > this.#options.clock.wallMs()
  }

  findAnswer(challengeToken: string): string | undefined {
    return this.#answers.get(challengeToken)
  }

  /** Returns true once this router answers the challenge. It reads the record if the watch has not delivered it yet. */
  async confirmChallenge(name: string, challengeToken: string): Promise<boolean> {
    if (this.#answers.has(challengeToken)) return true
    const entry = await this.#options.store.get(STORE_PREFIXES.certificates + name)
    if (entry !== undefined) this.#records.learn(name, entry.value, entry.version)
    return this.#answers.has(challengeToken)
  }

  describeToken(token: string): readonly CertificateStatus[] {
    return [...this.#wanted.namesOf(token)].map(([name, prefix]) => this.#describe(name, prefix))
  }

  /** Describes the certificates that Waiter orders: all, or only those that the configuration asks for. */
  describeOrdered(scope: 'all' | 'configured' = 'all'): readonly CertificateStatus[] {
    const names = scope === 'all' ? this.#wanted.list() : [...this.#wanted.configured]
    return names.filter(name => this.#wanted.isWanted(name)).map(name => this.#describe(name, ''))
  }

  /** Returns the warnings for `/status`. That page needs no login, so they name no host. */
  warnings(): readonly string[] {
    const nowMs = this.#options.clock.nowMs()
    if (this.#warning !== undefined && nowMs - this.#warning.atMs < WARNING_MS) return this.#warning.texts
    const { length } = this.describeOrdered().filter(({ error }) => error !== null)
    const text = `${countOf(length, 'certificate')} cannot be ordered or renewed; \`waiter status --all\` says why`
    this.#warning = { texts: length === 0 ? [] : [text], atMs: nowMs }
    return this.#warning.texts
  }

  #describe(name: string, prefix: string): CertificateStatus {
    const { clock, httpsPort } = this.#options
    const source = this.#wanted.sourceOf(name)
    const ordered = source.kind === 'order' ? source.name : name
    const record = this.#records.find(ordered)
    const seen = record && { ...record, hasKey: this.#readable.has(ordered) }
    const status = describeCertificate(name, source, seen, clock.wallMs())
    const isServed = ['valid', 'renewal-failing', 'file'].includes(status.state) && !isWildcard(name)
    const port = httpsPort() ?? HTTPS_PORT
    return {
      ...status,
      url: isServed ? `https://${name}${port === HTTPS_PORT ? '' : `:${port}`}${prefix || '/'}` : null,
    }
  }

  #changed(name: string, before: CertificateRecord | undefined, after: CertificateRecord | undefined): void {
    const [closed, opened] = [before?.order?.challenge, after?.order?.challenge]
    if (closed !== undefined) this.#answers.delete(closed.token)
    if (opened?.type === 'http-01') this.#answers.set(opened.token, opened.answer)
    if (before?.certificate?.sealedKey === after?.certificate?.sealedKey) return
    this.#contexts.delete(name)
    if (this.#openKey(name) === undefined) this.#readable.delete(name)
    else this.#readable.add(name)
  }

  /**
   * Chooses between the certificate of a host name and that of its wildcard. The leader keeps only one of them up to
   * date. The other may expire later and yet come from an earlier authority, such as a staging service.
   */
  #choose(host: string): string {
    const wildcard = wildcardOf(host)
    if (!this.#readable.has(wildcard)) return host
    const [kept, other] = this.#wanted.isWanted(wildcard) ? [wildcard, host] : [host, wildcard]
    return this.#expiryOf(kept) > this.#options.clock.wallMs() || !this.#readable.has(other) ? kept : other
  }

  #expiryOf(name: string): number {
    return this.#readable.has(name) ? (this.#records.find(name)?.certificate?.notAfterMs ?? 0) : 0
  }

  #openKey(name: string): string | undefined {
    const certificate = this.#records.find(name)?.certificate
    return certificate && this.#options.sealer.open(certificate.sealedKey, STORE_PREFIXES.certificates + name)
  }

  #load(name: string): Context | undefined {
    const { load, log } = this.#options
    try {
      return load({ cert: this.#records.find(name)!.certificate!.chain, key: this.#openKey(name)! })
    } catch (error) {
      log.error({ host: name, problem: (error as Error).message }, 'cannot use a stored certificate')
      return undefined
    }
  }
}
