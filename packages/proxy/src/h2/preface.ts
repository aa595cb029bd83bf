import { PREFACE } from './frames/frame-type.ts'

/** The protocol that the first bytes of a plain-text connection indicate. */
export type PrefaceGuess = 'h2' | 'not-h2' | 'more'

/**
 * Distinguishes HTTP/2 with prior knowledge from HTTP/1.1. Returns `more` while the bytes are a prefix of the HTTP/2
 * preface, so HTTP/1.1 is recognized at the first byte that differs (no method begins with `PRI * HTTP/2.0`). The bytes
 * are not consumed: pass all of them to the selected engine.
 */
export function guessPreface(bytes: Uint8Array, start: number, end: number): PrefaceGuess {
  const length = Math.min(end - start, PREFACE.length)
  for (let i = 0; i < length; i++) if (bytes[start + i] !== PREFACE[i]) return 'not-h2'
  return length === PREFACE.length ? 'h2' : 'more'
}
