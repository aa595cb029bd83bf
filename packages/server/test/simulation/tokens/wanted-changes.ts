import type { ServiceId } from '@waiter/base'
import { SECRETS_REVISION_FIELD, secretsRefOf } from '@waiter/services'
import { BUSY_SECS_MAX } from './mix.ts'
import type { SimInstance } from './sim-instance.ts'
import type { TokenWorld } from './token-world.ts'

/** A replacement takes its next step within this time. That allows for the longest request, and for a turn. */
const STEP_MS_MAX = 25_000
/** The last session of an instance has been used and has then been idle within this time. */
const SESSIONS_MS_MAX = 65_000
/** A host restarts an instance that fails during its replacement. The leader has stopped the surplus after this time. */
const RESTARTED_MS = 12_000

/** The rule T14 of README.md. Knows which instances must end because of something that an operator has done. */
export class WantedChanges {
  readonly #world: TokenWorld
  /** When an instance of each token last started or ended. */
  readonly #movedAtMs = new Map<string, number>()
  readonly #expiredFailedAtMs = new Map<ServiceId, number>()

  constructor(world: TokenWorld) {
    this.#world = world
  }

  /** Describes a change that has not ended. */
  findOpen(): string | undefined {
    for (const instance of this.#world.instances.values()) {
      const change = this.#findChange(instance)
      if (change !== undefined) return `${instance} still runs, although ${change}`
    }
    return undefined
  }

  /** An instance has started or ended. */
  moved(instance: SimInstance): void {
    const { nowMs } = this.#world.time
    this.#movedAtMs.set(instance.program.token, nowMs)
    if (instance.isFailing && this.#mayBeExpired(instance)) this.#expiredFailedAtMs.set(instance.definition.id, nowMs)
  }

  /**
   * Describes a replacement that has stalled, although nothing has disturbed it since `calmSinceMs`. It may still end
   * later by chance, for example when the instance has been idle for long enough.
   */
  findStalled(calmSinceMs: number): string | undefined {
    const { instances, time, newest, checks } = this.#world
    for (const instance of instances.values()) {
      const isDue = instance.restartedInTerm === newest?.term || this.#hasOldSecrets(instance)
      const ref = secretsRefOf(instance.definition.core)
      // No instance can start with the secrets of a deleted token. Such an instance stops as an old version does.
      const isReplaceable = ref === undefined || checks.tokens.revisionOf(ref) !== undefined
      if (!isDue || !isReplaceable || !instance.isListening) continue
      const { affinity, 'busy-check': busyCheck, 'single-instance': isSingle } = instance.definition.effective
      // A single instance serves on for its job, and its limit begins anew when the routers have released it.
      const jobMs = busyCheck ? (isSingle ? 2 : 1) * BUSY_SECS_MAX * 1_000 : 0
      const limitMs = STEP_MS_MAX + (affinity ? SESSIONS_MS_MAX : 0) + jobMs
      const sinceMs = Math.max(calmSinceMs, this.#movedAtMs.get(instance.program.token) ?? 0)
      if (time.nowMs <= sinceMs + limitMs) continue
      return `the replacement of ${instance} has taken no step since ${sinceMs} (${newest?.control.explain(instance.definition.id)})`
    }
    return undefined
  }

  /** Whether the service of an instance may have one more instance, because it replaces an expired one. */
  isReplacing(instance: SimInstance): boolean {
    const failedAtMs = this.#expiredFailedAtMs.get(instance.definition.id) ?? Number.NEGATIVE_INFINITY
    return this.#mayBeExpired(instance) || this.#world.time.nowMs < failedAtMs + RESTARTED_MS
  }

  /** Whether an instance has old secrets, or a user has asked to replace it. */
  #mayBeExpired(instance: SimInstance): boolean {
    return instance.restartedInTerm !== undefined || this.#hasOldSecrets(instance)
  }

  #findChange(instance: SimInstance): string | undefined {
    const { checks, newest } = this.#world
    const { program } = instance
    const record = checks.tokens.find(program.token)?.record
    if (record === undefined) return 'its token was deleted'
    if (this.#hasOldSecrets(instance)) return 'its secrets have changed'
    // After a change of the leader, the user has to repeat these commands.
    if (instance.restartedInTerm === newest?.term) return 'it was restarted'
    if (instance.killedInTerm === newest?.term) return 'it was killed'
    const latest = { token: program.token, version: String(record.version) }
    const isSoleVersion = record.cmd?.endsWith(' good') && record['traffic-split'] === undefined
    if (!isSoleVersion || record.maintenance !== undefined || checks.tokens.wasWithdrawn(latest)) return undefined
    if (checks.steps.isPending(latest)) return undefined
    return program.version === latest.version ? undefined : `${latest.version} has replaced it`
  }

  #hasOldSecrets({ definition, record }: SimInstance): boolean {
    const ref = secretsRefOf(definition.core)
    return ref !== undefined && this.#world.checks.tokens.revisionOf(ref) !== record.extra[SECRETS_REVISION_FIELD]
  }
}
