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
    probe: 'the description and the defaults of open.example',
    facts: /^key effective-parameters\.min-instances = 1$/,
    reason: 'The default policy scales to zero, so the minimum that was shown was not in force.',
  },
  {
    probe: 'GET /state/leadr',
    facts: /./,
    reason: 'A misspelled name got 200 and the state of a service that does not exist. It gets 404, as in 0.1.0.',
  },
  {
    probe: 'POST /token?token=bens',
    facts: /./,
    reason: 'The one user got 403 for naming another owner, which broke programs of 0.1.0.',
  },
  {
    probe: 'the default configuration',
    facts: /\.administrators-act-for-others = false$/,
    reason: 'With one-user, this default caused that 403 and protected nothing.',
  },
]
