import { type Logger, WaiterError } from '@waiter/base'
import { type Certificate, type Certificates, loadCertificate, type TlsVersion } from '@waiter/proxy'
import { foldHost, wildcardOf } from '@waiter/services'
import { FileChanges } from '../file-changes.ts'
import { readPem } from './read-pem.ts'

/** How long before a certificate expires the warnings begin. */
const EXPIRY_NOTICE_MS = 7 * 24 * 3_600_000

/** The file paths of a certificate and its key. */
export interface CertificateSource {
  readonly cert: string
  readonly key: string
  readonly names?: readonly string[] | undefined
}

export interface CertificateFilesOptions {
  readonly sources: readonly CertificateSource[]
  readonly minVersion: TlsVersion
  readonly checkIntervalMs: number
  /** Called when a certificate has been reloaded. */
  readonly onChange: (certificates: Certificates) => void
  readonly log: Logger
}

interface Entry {
  readonly source: CertificateSource
  readonly changes: FileChanges
  certificate: Certificate
  loadedAtMs: number
  /** Why the current files are not in use, or null if they are. */
  problem: string | null
}

/**
 * Reads the certificate files at the start and whenever they change, without a restart or a signal. A renewal writes
 * two files, so a change counts once the files have been stable for one interval. If the new files are unusable, the
 * previous certificate stays, and the log, `/status` and `/state/tls` report it.
 */
export class CertificateFiles {
  readonly #options: CertificateFilesOptions
  readonly #entries: Entry[]
  #timer: NodeJS.Timeout | undefined
  #isStopped = false

  private constructor(options: CertificateFilesOptions, entries: Entry[]) {
    this.#options = options
    this.#entries = entries
  }

  /** @throws WaiterError WTR_CERTIFICATE naming the configuration key, the file and what is wrong with it */
  static async open(options: CertificateFilesOptions): Promise<CertificateFiles> {
    const entries: Entry[] = []
    for (const [index, source] of options.sources.entries()) {
      try {
        const changes = await FileChanges.open([source.cert, source.key])
        const certificate = await load(source, options.minVersion)
        entries.push({ source, changes, certificate, loadedAtMs: Date.now(), problem: null })
      } catch (error) {
        throw new WaiterError(`server-options.certificates.${index}: ${(error as Error).message}`, {
          code: 'WTR_CERTIFICATE',
          cause: error,
        })
      }
    }
    const files = new CertificateFiles(options, entries)
    files.#schedule()
    return files
  }

  get certificates(): Certificates {
    return this.#entries.map(({ certificate }) => certificate)
  }

  /** Finds a valid certificate with this host name. One for `localhost` is a placeholder, and does not count. */
  find(host: string): Certificate | undefined {
    const name = foldHost(host)
    const findFor = (wanted: string): Certificate | undefined =>
      this.certificates.find(one => one.validToMs > Date.now() && one.names.some(own => foldHost(own) === wanted))
    return name === 'localhost' ? undefined : (findFor(name) ?? findFor(wildcardOf(name)))
  }

  /** Warnings for the operator. */
  warnings(): readonly string[] {
    const nowMs = Date.now()
    return this.#entries.flatMap(({ source, certificate, problem }) => {
      const days = Math.floor((certificate.validToMs - nowMs) / 86_400_000)
      const ending = days < 0 ? 'has ended' : `ends in ${days} days`
      return [
        ...(problem === null ? [] : [`${problem}; the certificate before is still in use`]),
        ...(certificate.validToMs < nowMs + EXPIRY_NOTICE_MS ? [`the certificate in ${source.cert} ${ending}`] : []),
      ]
    })
  }

  /** Returns the body of `/state/tls`. */
  state(): object {
    return {
      certificates: this.#entries.map(({ source, certificate, loadedAtMs, problem }) => ({
        cert: source.cert,
        names: certificate.names,
        'fingerprint-sha256': certificate.fingerprint,
        'valid-from': new Date(certificate.validFromMs).toISOString(),
        'valid-to': new Date(certificate.validToMs).toISOString(),
        'loaded-at': new Date(loadedAtMs).toISOString(),
        problem,
      })),
    }
  }

  stop(): void {
    this.#isStopped = true
    clearTimeout(this.#timer)
  }

  #schedule(): void {
    if (this.#isStopped) return
    this.#timer = setTimeout(() => {
      // The check handles its own errors, so this promise never rejects.
      void this.#check().finally(() => this.#schedule())
    }, this.#options.checkIntervalMs)
    this.#timer.unref()
  }

  async #check(): Promise<void> {
    const changes = await Promise.all(this.#entries.map(entry => this.#checkOne(entry)))
    if (changes.includes(true) && !this.#isStopped) this.#options.onChange(this.certificates)
  }

  /** @returns true if a new certificate was loaded */
  async #checkOne(entry: Entry): Promise<boolean> {
    const { log, minVersion } = this.#options
    const { source } = entry
    if (!(await entry.changes.check())) return false
    try {
      entry.certificate = await load(source, minVersion)
    } catch (error) {
      entry.problem = (error as Error).message
      log.warn({ problem: entry.problem }, 'cannot load the changed certificate; keeping the previous one')
      return false
    }
    entry.problem = null
    entry.loadedAtMs = Date.now()
    const { names, fingerprint, validToMs } = entry.certificate
    log.info({ cert: source.cert, names, fingerprint, validTo: new Date(validToMs) }, 'reloaded a certificate')
    return true
  }
}

/** Returns the host names that certificates serve. */
export function namesOf(certificates: Certificates): readonly string[] {
  return certificates.flatMap(({ names }) => names)
}

async function load({ cert, key, names }: CertificateSource, minVersion: TlsVersion): Promise<Certificate> {
  const pem = { cert: await readPem(cert), key: await readPem(key), names }
  try {
    return loadCertificate(pem, minVersion)
  } catch (error) {
    throw new WaiterError(`${cert}, ${key}: ${(error as Error).message}`, { code: 'WTR_CERTIFICATE' })
  }
}
