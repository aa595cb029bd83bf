import type { Address, Claim, MemberChange, MemberId } from './member.ts'
import type { Digest, RowDelta } from './rows/row-types.ts'

/** A UDP message. Membership updates (claims) are piggybacked in the remaining space of every packet. */
export type Packet = PacketBody & { readonly from: MemberId; readonly claims: readonly Claim[] }

/** A packet before claims are added. */
export type PacketBody =
  /** `to` names the recipient, so that another process at a reused address does not answer (P5). */
  | { readonly kind: 'ping'; readonly sequence: number; readonly to: MemberId; readonly view: number }
  | { readonly kind: 'ack'; readonly sequence: number; readonly view: number }
  | { readonly kind: 'nack'; readonly sequence: number }
  | { readonly kind: 'pingReq'; readonly sequence: number; readonly to: MemberId; readonly address: Address }
  | { readonly kind: 'gossip' }

/** A stream message. The reply is sent on the same stream. */
export type StreamMessage =
  /** A full exchange (push/pull): the sender's whole member list, and the version that it has of each row. */
  | {
      readonly kind: 'sync'
      readonly from: MemberId
      readonly isReply: boolean
      readonly claims: readonly Claim[]
      readonly digest: Digest
    }
  | { readonly kind: 'rows'; readonly from: MemberId; readonly rows: readonly RowDelta[] }
  /**
   * Asks a peer for members' published state (rows) after the sender has missed some versions. The digest says which
   * version of each row the sender has.
   */
  | { readonly kind: 'want'; readonly from: MemberId; readonly digest: Digest }
  | { readonly kind: 'ping'; readonly from: MemberId; readonly to: MemberId; readonly sequence: number }
  | { readonly kind: 'pong'; readonly from: MemberId; readonly sequence: number }

/** An action for the driver. The driver performs effects in order. */
export type Effect =
  | { readonly kind: 'packet'; readonly to: Address; readonly packet: Packet }
  | { readonly kind: 'stream'; readonly to: Address; readonly message: StreamMessage }
  | ({ readonly kind: 'member' } & MemberChange)
  /** The key-value state (row) that another member publishes has changed. */
  | { readonly kind: 'row'; readonly id: MemberId }
  /** Another process uses this member's id, or peers still have the record of an earlier process with this id. */
  | { readonly kind: 'nameTaken'; readonly address: Address }
  /** This member's departure has been announced, so the process may exit. */
  | { readonly kind: 'hasLeft' }
