/** A result of the latest release that was wrong. Any other difference breaks programs, and must be repaired. */
export interface Correction {
  /** The name of a probe. */
  readonly probe: string
  /** Matches the facts that are gone. */
  readonly facts: RegExp
  readonly reason: string
}

/** Empty this list when you record a new release. */
export const CORRECTIONS: readonly Correction[] = [
  {
    probe: 'anna: GET /token?token=linked-album',
    facts: /^key \.single-instance = true$/,
    reason: 'An upload ended the scaling of a token that had scaled with 0.4.0.',
  },
]
