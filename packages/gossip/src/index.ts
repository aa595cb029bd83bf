/**
 * Gossip provides membership (SWIM with Lifeguard) and shares each member's current state, as one row that only its
 * owner writes. It makes no decisions: a wrong or stale view makes routing less even, but never unsafe. The core is
 * pure: the caller supplies time, randomness, packets and streams. `@waiter/gossip/node` runs it over UDP and TLS.
 */
export { Gossip, type GossipOptions, type GossipStatus } from './gossip.ts'
export type { Address, Claim, Member, MemberChange, MemberId, MemberState } from './member.ts'
export type { Effect, Packet, StreamMessage } from './message.ts'
export { encodePacket, parsePacket } from './packet-codec.ts'
export { isAddress, isMemberId, MalformedMessage } from './parse.ts'
export type { RowEntry } from './rows/row-types.ts'
export { DEFAULT_SETTINGS, type GossipSettings } from './settings.ts'
export { encodeStreamMessage, parseStreamMessage } from './stream-codec.ts'
