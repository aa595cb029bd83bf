/** Writes certificate requests and reads certificates. Node does the cryptography; this file only frames it in DER. */
import { createPrivateKey, createPublicKey, generateKeyPairSync, sign, X509Certificate } from 'node:crypto'
import type { IssuedCertificate } from '../decide/records.ts'
import { OrderError } from './authority.ts'

const TAG = {
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  sequence: 0x30,
  set: 0x31,
  keyIdentifier: 0x80,
  dnsName: 0x82,
  attributes: 0xa0,
  extensions: 0xa3,
} as const
/** Object identifiers, with their tag and length. */
const OID = {
  extensionRequest: Buffer.from('06092a864886f70d01090e', 'hex'),
  subjectAltName: Buffer.from('0603551d11', 'hex'),
  authorityKeyIdentifier: Buffer.from('0603551d23', 'hex'),
  ecdsaWithSha256: Buffer.from('06082a8648ce3d040302', 'hex'),
} as const
const CRITICAL = Buffer.from('0101ff', 'hex')
const ZERO = Buffer.of(0)
const LONG_LENGTH = 0x80

/** Creates a private key on the curve P-256, in PEM format. */
export function createKey(): string {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  return privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
}

/** Creates a certificate request (RFC 2986) for one name. It has no subject, because a common name holds only 64 bytes. */
export function createRequest(name: string, key: string): Buffer {
  const names = encode(TAG.sequence, encode(TAG.dnsName, Buffer.from(name, 'ascii')))
  const extensions = encode(
    TAG.sequence,
    encode(TAG.sequence, OID.subjectAltName, CRITICAL, encode(TAG.octetString, names)),
  )
  const content = encode(
    TAG.sequence,
    encode(TAG.integer, ZERO),
    encode(TAG.sequence),
    createPublicKey(key).export({ type: 'spki', format: 'der' }),
    encode(TAG.attributes, encode(TAG.sequence, OID.extensionRequest, encode(TAG.set, extensions))),
  )
  const signature = encode(TAG.bitString, ZERO, sign('sha256', content, key))
  return encode(TAG.sequence, content, encode(TAG.sequence, OID.ecdsaWithSha256), signature)
}

/** @throws OrderError unless the chain begins with a certificate for this name and key */
export function readIssued(chain: string, name: string, key: string): IssuedCertificate {
  let leaf: X509Certificate
  try {
    leaf = new X509Certificate(chain)
  } catch {
    throw new OrderError('bad-answer', 'reject', 'The authority sent a certificate that cannot be read.')
  }
  if (!leaf.subjectAltName?.split(', ').includes(`DNS:${name}`) || !leaf.checkPrivateKey(createPrivateKey(key)))
    throw new OrderError('bad-answer', 'reject', 'The authority sent a certificate for another name or key.')
  return { chain, notBeforeMs: Date.parse(leaf.validFrom), notAfterMs: Date.parse(leaf.validTo), id: idOf(leaf) }
}

/** Returns the key identifier of the issuer and the serial number, as RFC 9773 joins them. */
function idOf({ raw }: X509Certificate): string | undefined {
  const fields = childrenOf(childrenOf(decode(raw)[0])[0])
  const serial = fields.find(({ tag }) => tag === TAG.integer)
  const extension = childrenOf(childrenOf(fields.find(({ tag }) => tag === TAG.extensions))[0]).find(({ content }) =>
    content.subarray(0, OID.authorityKeyIdentifier.length).equals(OID.authorityKeyIdentifier),
  )
  const issuer = childrenOf(childrenOf(childrenOf(extension).at(-1))[0]).find(({ tag }) => tag === TAG.keyIdentifier)
  return issuer && serial && `${issuer.content.toString('base64url')}.${serial.content.toString('base64url')}`
}

interface Element {
  readonly tag: number
  readonly content: Buffer
}

function encode(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts)
  const { length } = content
  const digits = length > 0xff ? [length >> 8, length & 0xff] : [length]
  return Buffer.concat([
    Buffer.of(tag, ...(length < LONG_LENGTH ? [] : [LONG_LENGTH + digits.length]), ...digits),
    content,
  ])
}

/** Splits bytes into their elements. OpenSSL has parsed the certificate before, so they are well formed. */
function decode(bytes: Buffer): readonly Element[] {
  const elements: Element[] = []
  for (let at = 0; at + 2 <= bytes.length;) {
    const first = bytes.readUInt8(at + 1)
    const digits = first < LONG_LENGTH ? 0 : first - LONG_LENGTH
    const start = at + 2 + digits
    const end = start + (digits === 0 ? first : bytes.readUIntBE(at + 2, digits))
    elements.push({ tag: bytes.readUInt8(at), content: bytes.subarray(start, end) })
    at = end
  }
  return elements
}

function childrenOf(element: Element | undefined): readonly Element[] {
  return element === undefined ? [] : decode(element.content)
}
