import type { KeyValueEntry, KeyValueResult } from '../src/kv/key-value-machine.ts'
import type { LogIndex, NodeId } from '../src/types.ts'

/** A client's request to a node. */
export type ClientRequest =
  { readonly kind: 'read'; readonly key: string } | { readonly kind: 'command'; readonly data: Uint8Array }

/** A node's reply. Many requests get none. */
export type ClientReply =
  | { readonly kind: 'applied'; readonly result: KeyValueResult; readonly index: LogIndex }
  | { readonly kind: 'value'; readonly entry: KeyValueEntry | undefined; readonly applied: LogIndex }
  /** Nothing happened, or what happened is unknown to this node. */
  | { readonly kind: 'failed'; readonly leader: NodeId }
