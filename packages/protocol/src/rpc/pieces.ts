/**
 * What grows with the number of services does not fit into one message for ever. It goes in pieces, each as soon as the far side has
 * taken those before it: so a leader with many routers holds a few pieces for each, not everything.
 */

/** Characters after which a piece is large enough. */
export const PIECE_SIZE: number = 1024 * 1024
/** The same for who understands no pieces: nearly all that one message may have (`RPC_MESSAGE_BYTES_MAX`). */
export const WHOLE_SIZE: number = 60 * 1024 * 1024

/** Makes something of one item after another, until that is a piece. The rest is left. */
export function* fillPiece<Item, Made>(
  items: Iterable<Item>,
  make: (item: Item) => Made,
  sizeOf: (made: Made) => number,
  sizeMax: number,
): Generator<Made> {
  let size = 0
  for (const item of items) {
    if (size >= sizeMax) return
    const made = make(item)
    size += sizeOf(made)
    yield made
  }
}
