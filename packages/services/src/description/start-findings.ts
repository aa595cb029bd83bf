/**
 * What a scheduler has found out about an instance that has not served yet, or has failed. Everything is optional: a
 * platform reports what it can see, and nodes of an earlier release report nothing.
 */
export interface StartFindings {
  /** The latest health check. */
  readonly check?: HealthCheckFinding
  /** TCP ports on which its processes listen and that Waiter did not give it, ascending; at most `LISTENED_PORTS_MAX`. */
  readonly otherPorts?: readonly number[]
  /** Its command ended with code 0 while other processes of it went on: the server went to the background. */
  readonly isInBackground?: true
  /** It was stopped, by Waiter or the kernel, because it used more memory than `mem`. */
  readonly memory?: { readonly usedMb: number; readonly limitMb: number }
  /** Last lines that it wrote to stdout, bounded; present only when it wrote nothing to stderr. */
  readonly stdoutTail?: string
}

/** One health check and what came of it. */
export interface HealthCheckFinding {
  /** Path and query, as they were asked for: `/status`. */
  readonly path: string
  readonly port: number
  /** Null: no response came; `problem` says why. */
  readonly status: number | null
  /** Null: a response came. */
  readonly problem: 'refused' | 'timeout' | 'hangup' | 'tls-error' | null
}

/** More say nothing new. */
export const LISTENED_PORTS_MAX = 8
