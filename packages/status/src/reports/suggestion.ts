/** The kinds of advice. A later release may add more. */
export type SuggestionKind = 'lower-mem' | 'raise-mem' | 'raise-concurrency' | 'auto-tune' | 'no-wake' | 'standby'

/**
 * A change that the record of a service supports. Waiter never makes it by itself. All texts are plain text, and may
 * quote a path or a user agent that any client has sent.
 */
export interface Suggestion {
  readonly kind: SuggestionKind
  /** The change, in one short sentence, such as `Lower mem from 2048 to 256 MiB.` */
  readonly summary: string
  /** The figures that support the change, in whole sentences. */
  readonly evidence: string
  /** The condition to check before the change is made, if there is one. */
  readonly caution: string | null
  /** The shell command that makes the change. */
  readonly command: string
  /** Sentences about a manifest, a deployed folder or a configuration that may have to change too. */
  readonly edit: string | null
}
