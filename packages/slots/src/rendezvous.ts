const FNV_OFFSET = 0x811c9dc5
const FNV_PRIME = 0x01000193

/** A 32-bit hash of a string (FNV-1a over UTF-16 units). Not for secrets. */
export function hashText(text: string): number {
  let hash = FNV_OFFSET
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), FNV_PRIME)
  return hash >>> 0
}

/** Returns the flow key for a request's tokens. Requests with different keys are served in turns. */
export function flowOf(tokens: readonly string[]): number {
  return tokens.length === 0 ? 0 : hashText(tokens.join())
}

/**
 * Computes the rendezvous hashing score of a pair. Each pair has its own score, so adding or removing a member changes
 * no other preference.
 */
export function preferenceOf(aHash: number, bHash: number): number {
  let mixed = Math.imul(aHash ^ Math.imul(bHash, 0x9e3779b1), 0x85ebca6b)
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35)
  return (mixed ^ (mixed >>> 16)) >>> 0
}
