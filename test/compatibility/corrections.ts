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
    probe: 'GET / (https://other.example)',
    facts: /details\.pattern/,
    reason: "The advice to list the page in allowed-origins also opened Waiter's API to it.",
  },
  {
    probe: 'the default configuration',
    facts: /capacity-wait-secs/,
    reason: 'Requests failed after 5 s while Kubernetes added a node.',
  },
  {
    probe: 'the default configuration',
    facts: /release-image/,
    reason: 'Pods get the same Node as hosts.',
  },
  {
    probe: 'the OpenAPI document',
    facts: /knows-doubt/,
    reason: 'Without this option, a version in doubt was reported as starting.',
  },
  {
    probe: 'the OpenAPI document',
    facts: /properties\.shared$/,
    reason: 'This optional field excused a store that several instances had written, which then lost entries.',
  },
  {
    probe: 'anna: GET /token?token=linked-album',
    facts: /single-instance = false/,
    reason: 'Several instances rewrote a file among the uploads whose name is in the code.',
  },
  ...['linked', 'fixed'].map(album => ({
    probe: `anna: waiter deploy ${album}-album --watch-secs 0 --json (second)`,
    facts: /places\[\]\.holds/,
    reason: 'A generated file, which no deployment keeps, was called a store.',
  })),
]
