/**
 * Data that grows with the number of services may not fit into one message, so it is split into pieces. Each piece is
 * sent when the receiver has taken the previous ones, so a leader buffers only a few pieces per router.
 */

/** Large data is sent as several messages (pieces). A piece takes no more items once it has this many characters. */
export const PIECE_SIZE: number = 1024 * 1024

/** Converts items until their total size fills one piece. The remaining items are not consumed. */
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
