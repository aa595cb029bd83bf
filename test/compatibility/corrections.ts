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
    probe: 'GET / (a program names a public token)',
    facts: /./,
    reason: 'The request got 403 under a host that Waiter does not know, which broke programs of 0.2.0.',
  },
]
