import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import { type Clocks, SetClock } from '@waiter/base'
import type { ClusterKey } from './keys.ts'

/**
 * A packet: [version u8][key name 4][sender's clock u48 ms][nonce 8][body][HMAC-SHA256 of all earlier bytes, 32].
 * The HMAC is verified before the body is read.
 */
const VERSION = 1
const NAME_AT = 1
const TIME_AT = 5
const NONCE_AT = 11
const BODY_AT = 19
const MAC_BYTES = 32
const NONCE_BYTES = BODY_AT - NONCE_AT

/** The overhead of a packet in addition to its body. */
export const ENVELOPE_BYTES: number = BODY_AT + MAC_BYTES
/**
 * The largest packet that is sent. With IPv6 and UDP headers it fits an MTU of 1,280 bytes, which is the minimum of
 * IPv6 and the MTU of some VPNs.
 */
export const SENT_BYTES_MAX = 1_232
/** The largest packet that is accepted. Earlier releases send packets of up to this size. */
const TAKEN_BYTES_MAX = 1_400
/** The maximum difference between a packet's timestamp and the receiver's clock, in either direction. */
const AGE_MS_MAX = 60_000
/**
 * The maximum number of packet nonces that are remembered to detect replays. Once old nonces are evicted, packets as
 * old as theirs are rejected, because a replay could no longer be recognized.
 */
const NONCES_MAX = 65_536

/** Why a packet was dropped. */
export type Refusal = 'size' | 'rate' | 'version' | 'key' | 'proof' | 'time' | 'replay' | 'malformed'

/** Signs outgoing packets, and verifies incoming ones. */
export class Envelope {
  readonly #keys: ReadonlyMap<string, ClusterKey>
  readonly #newest: ClusterKey
  readonly #clocks: Clocks
  readonly #setClock: SetClock
  /** A nonce must only be unique, so the nonces count up from a random start. */
  #nonce = randomBytes(NONCE_BYTES).readBigUInt64BE()
  #seen = new Set<string>()
  #seenBefore = new Set<string>()
  /** The latest packet timestamp in the current set of seen nonces. `#latestBeforeMs` is the same for the older set. */
  #latestMs = 0
  #latestBeforeMs = 0
  /** Packets with a timestamp up to this time are rejected, because their nonces may have been evicted. */
  #floorMs = 0
  readonly #noncesMax: number

  /** @param keys the first key signs packets, and all keys verify them */
  constructor(keys: readonly [ClusterKey, ...ClusterKey[]], clocks: Clocks, noncesMax: number = NONCES_MAX) {
    this.#noncesMax = noncesMax
    this.#newest = keys[0]
    this.#keys = new Map(keys.map(key => [key.name, key]))
    this.#clocks = clocks
    this.#setClock = new SetClock(clocks)
    // Reject packets that were sent before this process started. It does not know which nonces its predecessor saw, so
    // it could not recognize replays of them.
    this.#floorMs = clocks.wallMs() - 1
  }

  /** The nonces that are remembered. Their number follows the packets of the last minutes. */
  get nonceCount(): number {
    return this.#seen.size + this.#seenBefore.size
  }

  seal(body: string): Buffer {
    const packet = Buffer.allocUnsafe(ENVELOPE_BYTES + body.length)
    packet[0] = VERSION
    packet.write(this.#newest.name, NAME_AT, 'hex')
    packet.writeUIntBE(Math.floor(this.#clocks.wallMs()), TIME_AT, NONCE_AT - TIME_AT)
    this.#nonce = BigInt.asUintN(NONCE_BYTES * 8, this.#nonce + 1n)
    packet.writeBigUInt64BE(this.#nonce, NONCE_AT)
    packet.write(body, BODY_AT, 'latin1')
    const macAt = packet.length - MAC_BYTES
    proofOf(packet.subarray(0, macAt), this.#newest).copy(packet, macAt)
    return packet
  }

  /** Returns the body, or the reason why the packet is refused. */
  open(packet: Buffer): { readonly body: string } | { readonly refusal: Refusal } {
    if (packet.length < ENVELOPE_BYTES || packet.length > TAKEN_BYTES_MAX) return { refusal: 'size' }
    if (packet[0] !== VERSION) return { refusal: 'version' }
    const key = this.#keys.get(packet.toString('hex', NAME_AT, TIME_AT))
    if (key === undefined) return { refusal: 'key' }
    const macAt = packet.length - MAC_BYTES
    const isProved = timingSafeEqual(proofOf(packet.subarray(0, macAt), key), packet.subarray(macAt))
    if (!isProved) return { refusal: 'proof' }
    const sentAtMs = packet.readUIntBE(TIME_AT, NONCE_AT - TIME_AT)
    this.#followWallClock()
    if (Math.abs(sentAtMs - this.#clocks.wallMs()) > AGE_MS_MAX || sentAtMs <= this.#floorMs) return { refusal: 'time' }
    if (!this.#isFirst(packet.toString('latin1', NONCE_AT, BODY_AT), sentAtMs)) return { refusal: 'replay' }
    return { body: packet.toString('latin1', BODY_AT, macAt) }
  }

  /**
   * Shifts the stored packet timestamps when this host's wall clock jumps, so that replay detection keeps working.
   * Packets must carry wall-clock time, because hosts share no monotonic clock.
   */
  #followWallClock(): void {
    const jumpMs = this.#setClock.takeJumpMs()
    if (jumpMs === 0) return
    this.#floorMs += jumpMs
    this.#latestMs += jumpMs
    this.#latestBeforeMs += jumpMs
  }

  /**
   * Detects replays. Nonces are kept in two sets. The older one is dropped when its packets have expired, or when the
   * newer one is full. Packets from its time range are then rejected.
   */
  #isFirst(nonce: string, sentAtMs: number): boolean {
    if (this.#seen.has(nonce) || this.#seenBefore.has(nonce)) return false
    if (this.#seen.size >= this.#noncesMax / 2 || this.#latestBeforeMs < this.#clocks.wallMs() - AGE_MS_MAX) {
      this.#forgetHalf()
      if (sentAtMs <= this.#floorMs) return false
    }
    this.#seen.add(nonce)
    this.#latestMs = Math.max(this.#latestMs, sentAtMs)
    return true
  }

  #forgetHalf(): void {
    // Packets whose nonces were evicted are rejected by their timestamp instead.
    this.#floorMs = Math.max(this.#floorMs, this.#latestBeforeMs)
    this.#seenBefore = this.#seen
    this.#latestBeforeMs = this.#latestMs
    this.#seen = new Set()
    this.#latestMs = 0
  }
}

function proofOf(bytes: Buffer, key: ClusterKey): Buffer {
  return createHmac('sha256', key.packets).update(bytes).digest()
}
