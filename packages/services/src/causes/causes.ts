// Causes are values that travel with their messages. Decisions read the values, and only people read the messages.

/** Something that keeps instances from starting, as the part that met it describes it. */
export interface Obstacle<Cause extends string = string> {
  /** The word by which the status names the obstacle. */
  readonly cause: Cause
  readonly message: string
  /** What to do about this very case. Without it, the status gives the usual remedy for the cause. */
  readonly advice?: string | undefined
}

/** Returns an obstacle as one text, for logs, decisions and the errors of requests. */
export function describeObstacle({ message, advice }: Obstacle): string {
  return advice ? `${message} ${advice}` : message
}

/** Says what has ended an instance, where its state, flags and exit code do not. */
export type EndCause =
  /** The command exited although nobody had asked it to. */
  | { readonly kind: 'exit' }
  /** A signal that Waiter did not send killed the command. */
  | { readonly kind: 'signal'; readonly signal: string }
  /** The instance had been healthy, and then failed too many health checks. */
  | { readonly kind: 'health-checks' }

/**
 * What Waiter saw of a service whose instances do not become healthy. `waiter deploy` derives its hints from it.
 *
 * - `other-port`: it listens, but not on the port that Waiter connects to.
 * - `closed-port`: nothing takes connections at that port.
 * - `bad-request`: it answers the health check with 400.
 * - `no-health-page`: it answers the default `health-check-url` with 404.
 * - `client-error`: it answers the health check with any other 4xx status.
 */
export const SYMPTOMS = ['other-port', 'closed-port', 'bad-request', 'no-health-page', 'client-error'] as const
export type Symptom = (typeof SYMPTOMS)[number]
