import { type InstanceId, MINUTE_MS } from '@waiter/base'
import type { StartFindings } from '@waiter/services'

export type ExpiryReason = 'flagged' | 'failing' | 'too-old'

export interface ExpiredInstance {
  readonly instanceId: InstanceId
  readonly reason: ExpiryReason
}

export interface DecideExpiredInput {
  readonly instances: readonly {
    readonly instanceId: InstanceId
    readonly startedAtMs: number
    readonly flags: readonly string[]
    readonly state?: string
    readonly findings?: StartFindings | undefined
  }[]
  readonly nowMs: number
  /** The value of `instance-expiry-mins`. With 0, instances never expire by age. */
  readonly instanceExpiryMins: number
  /** The instances whose failures show that they are broken. */
  readonly suspects: ReadonlySet<InstanceId>
}

export interface ExpiredInstances {
  readonly expired: readonly ExpiredInstance[]
  /** When the next instance becomes too old; `Infinity` when none will. */
  readonly nextExpiryMs: number
}

/**
 * Returns the instances that must be replaced: flagged by the scheduler, failing, or too old (rules X1 to X4).
 * `decideScale` decides how many are replaced at a time.
 */
export function decideExpired(input: DecideExpiredInput): ExpiredInstances {
  const expired: ExpiredInstance[] = []
  let nextExpiryMs = Number.POSITIVE_INFINITY
  for (const instance of input.instances) {
    const expiresAtMs = expiryOf(instance.startedAtMs, input.instanceExpiryMins)
    const reason = reasonOf(instance, input, expiresAtMs)
    if (reason === undefined) nextExpiryMs = Math.min(nextExpiryMs, expiresAtMs)
    else expired.push({ instanceId: instance.instanceId, reason })
  }
  return { expired, nextExpiryMs }
}

function expiryOf(startedAtMs: number, instanceExpiryMins: number): number {
  return instanceExpiryMins > 0 ? startedAtMs + instanceExpiryMins * MINUTE_MS : Number.POSITIVE_INFINITY
}

function reasonOf(
  instance: DecideExpiredInput['instances'][number],
  input: DecideExpiredInput,
  expiresAtMs: number,
): ExpiryReason | undefined {
  if (instance.flags.includes('expired')) return 'flagged'
  // The instance passes its health check but has not opened its service port yet. A replacement would only restart the
  // wait.
  const isPortAwaited = instance.state === 'healthy' && instance.findings?.check?.problem === 'refused'
  if (input.suspects.has(instance.instanceId) && !isPortAwaited) return 'failing'
  return input.nowMs >= expiresAtMs ? 'too-old' : undefined
}
