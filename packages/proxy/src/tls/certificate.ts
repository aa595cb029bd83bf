import { constants, createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import {
  createSecureContext,
  type SecureContext,
  type SecureContextOptions,
  type SecureVersion,
  type Server,
} from 'node:tls'
import { WaiterError } from '@waiter/base'
import { normalizeServerName } from './sni-table.ts'

/** A certificate and its key in PEM format. */
export interface CertificatePem {
  /** The certificate, followed by its chain. */
  readonly cert: string
  /** The unencrypted private key. */
  readonly key: string
  /** The host names to use the certificate for. Defaults to the names in the certificate. */
  readonly names?: readonly string[] | undefined
}

/** A certificate that is ready for use. Printing it never reveals the key. */
export class Certificate {
  readonly names: readonly string[]
  /** The validity period, in milliseconds since the epoch. */
  readonly validFromMs: number
  readonly validToMs: number
  /** SHA-256 of the certificate, which is public. */
  readonly fingerprint: string
  readonly isSelfSigned: boolean
  readonly #context: SecureContext
  readonly #secrets: SecureContextOptions

  /** Do not call this constructor directly. Use `loadCertificate`. */
  constructor(leaf: X509Certificate, names: readonly string[], secrets: SecureContextOptions) {
    this.names = names
    this.validFromMs = Date.parse(leaf.validFrom)
    this.validToMs = Date.parse(leaf.validTo)
    this.fingerprint = leaf.fingerprint256
    this.isSelfSigned = leaf.verify(leaf.publicKey)
    this.#secrets = secrets
    this.#context = createSecureContext(secrets)
  }

  get context(): SecureContext {
    return this.#context
  }

  /** Makes this the certificate for clients without SNI. Node stores that one separately. */
  makeFallbackOf(server: Server, ticketKeys: Buffer): void {
    setFallback(server, this.#secrets, ticketKeys)
  }
}

/** Sets the context with which every handshake begins. SNI replaces only its certificate. */
export function setFallback(server: Server, options: SecureContextOptions, ticketKeys: Buffer): void {
  // Use the same ticket keys and context in all processes, so that any of them can resume a TLS session.
  server.setSecureContext({ ...options, ticketKeys, sessionIdContext: 'waiter' })
}

export function protocolOptionsOf(minVersion: TlsVersion): SecureContextOptions {
  // Repeated renegotiation costs the server more than the client, so it is disabled.
  return { minVersion, honorCipherOrder: true, secureOptions: constants.SSL_OP_NO_RENEGOTIATION }
}

/** The minimum TLS version. */
export type TlsVersion = Extract<SecureVersion, 'TLSv1.2' | 'TLSv1.3'>

/**
 * Validates a certificate and its key, and creates their TLS context.
 *
 * @throws WaiterError WTR_CERTIFICATE with the problem and its fix. The message never includes key material.
 */
export function loadCertificate(pem: CertificatePem, minVersion: TlsVersion = 'TLSv1.2'): Certificate {
  const leaf = parseCertificate(pem.cert)
  const key = parseKey(pem.key)
  if (!leaf.checkPrivateKey(key))
    throw broken('the key is not the key of the certificate: both files must be of the same issue')
  try {
    return new Certificate(leaf, pem.names ?? namesOf(leaf), {
      cert: pem.cert,
      key: pem.key,
      ...protocolOptionsOf(minVersion),
    })
  } catch (error) {
    // OpenSSL's reasons ("ee key too small", "ca md too weak") contain no secrets, so they are safe to show.
    const reason = error instanceof Error && 'reason' in error ? String(error.reason) : 'refused by OpenSSL'
    throw broken(`certificate and key cannot be used: ${reason}`)
  }
}

function parseCertificate(text: string): X509Certificate {
  if (!text.includes('-----BEGIN CERTIFICATE-----'))
    throw broken('the certificate file has no "-----BEGIN CERTIFICATE-----": PEM is needed')
  try {
    return new X509Certificate(text)
  } catch {
    throw broken('the certificate cannot be read: the file is damaged or cut short')
  }
}

function parseKey(text: string): KeyObject {
  if (/ENCRYPTED/.test(text))
    throw broken('the key is encrypted: write it without a password (openssl pkey -in key.pem -out plain.pem)')
  if (!/-----BEGIN [A-Z ]*PRIVATE KEY-----/.test(text))
    throw broken('the key file has no "-----BEGIN PRIVATE KEY-----": PEM is needed')
  try {
    return createPrivateKey(text)
  } catch {
    throw broken('the key cannot be read: the file is damaged or cut short')
  }
}

/** Returns the DNS names of a certificate, without those that a client could never request. */
function namesOf(certificate: X509Certificate): string[] {
  const names: string[] = []
  for (const [, name = ''] of (certificate.subjectAltName ?? '').matchAll(/DNS:([^,\s"]+)/g)) {
    const normal = normalizeServerName(name)
    if (normal !== undefined) names.push(normal)
  }
  return names
}

function broken(message: string): WaiterError {
  return new WaiterError(message, { code: 'WTR_CERTIFICATE' })
}
