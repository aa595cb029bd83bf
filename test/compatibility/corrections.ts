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
    probe: 'the default configuration',
    facts: /capacity-wait-secs/,
    reason: 'Requests failed after 5 s while Kubernetes added a node.',
  },
  {
    probe: 'the OpenAPI document',
    facts: /knows-doubt/,
    reason: 'Without this option, a version in doubt was reported as starting.',
  },
]
