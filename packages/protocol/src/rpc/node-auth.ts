import { createHmac, createSecretKey, hkdfSync, type KeyObject, randomBytes, timingSafeEqual } from 'node:crypto'
import {
  InterceptingCall,
  type Interceptor,
  Metadata,
  ServerInterceptingCall,
  type ServerInterceptor,
  type ServiceError,
  status,
} from '@grpc/grpc-js'
import { BoundedMap, type Clocks, MS_PER_SECOND, SetClock, type WaiterError } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import { CLOCK_SKEW_MS_MAX } from '../clocks/judge-clocks.ts'
import { type ListWitnesses, NONCE_MARK, PlainNodes } from './plain-nodes.ts'
import {
  createCertificateTransport,
  createSecretTransport,
  type NodeTls,
  type Transport,
  WRONG_SECRET,
} from './transport.ts'

/** Metadata key of a call's proof that it comes from a node of this cluster. */
const METADATA_KEY = 'waiter-node-proof'
/** The limit on recent nonces that are kept to detect replays. At 1,000 calls/s they cover the clock skew window. */
const NONCES_MAX = 65_536
const NODE_ID = /^[A-Za-z0-9._-]{1,128}$/

/**
 * Authenticates calls between nodes. The proof is an HMAC-SHA256 over the caller's id, the time, a nonce and the
 * method, with a key derived (HKDF) from the cluster secret. The secret itself is never sent. Calls without a valid
 * proof are rejected before their message is read.
 */
export interface NodeAuth extends Transport {
  /** Adds a proof to every call that a client makes. */
  readonly clientInterceptor: Interceptor
  /** Rejects calls without a valid proof. */
  readonly serverInterceptor: ServerInterceptor
}

export interface NodeAuthOptions {
  /** The cluster secrets, at least 16 characters each. The first one signs calls, and all are accepted. */
  readonly secrets: readonly string[]
  /** The identity of this caller. */
  readonly nodeId: string
  /** The certificates to use instead of TLS with the cluster secret. */
  readonly tls?: NodeTls | undefined
  readonly listWitnesses?: ListWitnesses | undefined
  /** Gets the remote address of each call that has a valid proof. */
  readonly onCaller?: ((address: string) => void) | undefined
  readonly clocks?: Clocks
}

/** The trailer that carries the cause of a refusal. */
const CAUSE_KEY = 'waiter-cause'
/** The trailer of a refusal that says how far the clock of the refusing node is ahead of the caller's. */
const SKEW_KEY = 'waiter-skew-ms'

interface Refusal {
  readonly cause: 'secret' | 'proof'
  readonly skewMs?: number
  readonly message: string
}

function badProof(message: string): Refusal {
  return { cause: 'proof', message }
}

/** Returns true if another node has refused a call because this node has another cluster secret. */
export function isWrongSecret({ code, message, cause }: WaiterError): boolean {
  if (code !== 'WTR_NODE_REFUSED') return false
  const [given] = (cause as Partial<ServiceError> | undefined)?.metadata?.get(CAUSE_KEY) ?? []
  return given === undefined ? message === WRONG_SECRET : given === 'secret'
}

/** Returns how far another node's clock is ahead of this one's, if it has refused a call for that reason. */
export function readSkewMs({ code, metadata }: ServiceError): number | undefined {
  if (code !== status.UNAUTHENTICATED) return undefined
  const [given] = metadata.get(SKEW_KEY)
  return given === undefined ? undefined : Number(given)
}

/** Describes a clock skew in an error. This is safe, because the caller has already proved that it has the secret. */
function describeSkew(skewMs: number): string {
  const seconds = Math.round(Math.abs(skewMs) / MS_PER_SECOND)
  const direction = skewMs > 0 ? 'behind' : 'ahead of'
  return `clocks are more than 60 s apart: that of the calling host is ${seconds} s ${direction} the one here; set both by NTP`
}

/**
 * Creates the authentication between nodes. Each proof is accepted once, because its nonce is recorded. A restart loses
 * the nonces, so proofs from before the restart are rejected. (A node whose clock is some seconds slow is rejected for
 * that long, and retries.) Proofs use the wall clock, the only clock that hosts share.
 */
export function createNodeAuth({
  secrets,
  nodeId,
  tls,
  listWitnesses,
  onCaller,
  clocks = systemClock,
}: NodeAuthOptions): NodeAuth {
  const [secret, ...older] = secrets
  if (secret === undefined) throw new RangeError('a cluster needs a secret')
  const newest = deriveKey(secret)
  const keys = [newest, ...older.map(deriveKey)]
  const readProof = (metadata: Metadata): unknown => metadata.get(METADATA_KEY)[0]
  const transport =
    tls === undefined
      ? createSecretTransport([secret, ...older], new PlainNodes({ secret, listWitnesses, readProof, clocks }))
      : createCertificateTransport(tls)
  /** The start time of this process, adjusted when the wall clock is set. */
  let startedAtMs = clocks.wallMs()
  const setClock = new SetClock(clocks)
  const seenNonces = new BoundedMap<string, true>(NONCES_MAX)

  const prove = (method: string): string => {
    const claim = `v1 ${nodeId} ${clocks.wallMs()} ${NONCE_MARK}${randomBytes(12).toString('hex')}`
    return `${claim} ${sign(newest, claim, method)}`
  }
  const refusalOf = (proof: unknown, method: string): Refusal | undefined => {
    if (typeof proof !== 'string') return badProof('no proof of membership')
    const [version, caller, timeText, nonce, signature, ...rest] = proof.split(' ')
    if (version !== 'v1' || !caller || !timeText || !nonce || !signature || rest.length > 0)
      return badProof('malformed proof')
    if (!NODE_ID.test(caller)) return badProof('malformed node id')
    const claim = `v1 ${caller} ${timeText} ${nonce}`
    if (!keys.some(key => isSignature(signature, sign(key, claim, method))))
      return { cause: 'secret', message: WRONG_SECRET }
    startedAtMs += setClock.takeJumpMs()
    const skewMs = clocks.wallMs() - Number(timeText)
    if (!(Math.abs(skewMs) <= CLOCK_SKEW_MS_MAX)) return { ...badProof(describeSkew(skewMs)), skewMs }
    if (Number(timeText) < startedAtMs) return badProof('proof from before this process started')
    if (seenNonces.has(nonce)) return badProof('replayed proof')
    seenNonces.set(nonce, true)
    return undefined
  }

  return {
    ...transport,
    clientInterceptor: (options, nextCall) =>
      new InterceptingCall(nextCall(options), {
        start: (metadata, listener, next) => {
          metadata.set(METADATA_KEY, prove(options.method_definition.path))
          next(metadata, listener)
        },
      }),
    serverInterceptor: (method, call) =>
      new ServerInterceptingCall(call, {
        start: next => {
          next({
            onReceiveMetadata: (metadata, nextMetadata) => {
              const refusal = refusalOf(readProof(metadata), method.path)
              if (refusal === undefined) {
                metadata.remove(METADATA_KEY)
                onCaller?.(call.getConnectionInfo().remoteAddress ?? '')
                nextMetadata(metadata)
                return
              }
              const trailers = new Metadata()
              trailers.set(CAUSE_KEY, refusal.cause)
              if (refusal.skewMs !== undefined) trailers.set(SKEW_KEY, String(refusal.skewMs))
              call.sendStatus({
                code: status.UNAUTHENTICATED,
                details: `WTR_NODE_REFUSED: ${refusal.message}`,
                metadata: trailers,
              })
            },
          })
        },
      }),
  }
}

/** Node takes five times as long for an HMAC if the key is a Buffer. */
function deriveKey(secret: string): KeyObject {
  return createSecretKey(Buffer.from(hkdfSync('sha256', secret, 'waiter', 'node-auth v1', 32)))
}

function sign(key: KeyObject, claim: string, method: string): string {
  return createHmac('sha256', key).update(`${claim} ${method}`).digest('hex')
}

function isSignature(given: string, expected: string): boolean {
  const bytes = Buffer.from(given)
  return bytes.length === expected.length && timingSafeEqual(bytes, Buffer.from(expected))
}
