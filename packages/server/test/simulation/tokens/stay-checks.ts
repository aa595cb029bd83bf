import type { ServiceId, Term } from '@waiter/base'
import { secretsRefOf } from '@waiter/services'
import { BUSY_SECS_MAX } from './mix.ts'
import type { Program } from './programs.ts'
import type { SimInstance } from './sim-instance.ts'
import type { TokenWorld } from './token-world.ts'
import type { WholeRouter } from './whole-router.ts'

/** A router that reaches the leader has reported a request within this time. */
const REPORT_MS = 2_000
/** An instance that has lost its sessions has been stopped after this time, even if a leader had to be elected. */
const STOPPED_MS = 45_000
/** An instance that became healthy within this time does not go on standby. */
const QUICK_START_MS = 250

/** The rules T7 to T10 of README.md: the reasons for which an instance stays. */
export class StayChecks {
  readonly #world: TokenWorld
  readonly #sessions = new Map<string, { readonly instance: SimInstance; readonly term: Term | undefined }>()
  /** When the last request of each service ended, of those that the leader has had time to learn of. */
  readonly #usedAtMs = new Map<ServiceId, number>()

  constructor(world: TokenWorld) {
    this.#world = world
  }

  /** A request of a session has reached an instance. */
  reached(session: string, instance: SimInstance): void {
    const { time, checks } = this.#world
    const { instance: before, term } = this.#sessions.get(session) ?? {}
    this.#sessions.set(session, { instance, term: this.#world.newest?.term })
    if (before === undefined || before === instance || checks.wasAway(before.machine, before.startedAtMs)) return
    if (!checks.tokens.isInHistory(before) || checks.tokens.wasWithdrawn(before.program)) return
    if (checks.tokens.wasRolledBack(before.program)) return
    const atMs = time.nowMs
    const mayBeHurried = this.#mayLoseRoom(before) || checks.changes.isReplacing(before)
    time.after(STOPPED_MS, () => {
      // A leader may end the sessions of such an instance at once. The next leader does not know that it was to stop.
      if (mayBeHurried && term !== this.#world.newest?.term) return
      if (before.isActive && !checks.wasAway(before.machine, atMs))
        checks.fail('session', `${session} moved at ${atMs} from ${before}, which stays, to ${instance}`)
    })
  }

  /** An instance has answered an ordinary request. */
  used({ definition, program }: SimInstance, router: WholeRouter): void {
    const { time } = this.#world
    const atMs = time.nowMs
    if (this.#keepWarmMsOf(program) === 0) return
    time.after(REPORT_MS, () => {
      if (router.hasReachedLeaderFor(REPORT_MS)) this.#usedAtMs.set(definition.id, atMs)
    })
  }

  /** A leader's order to stop an instance has reached its host. */
  stopping(instance: SimInstance): void {
    const { checks, time } = this.#world
    if (!instance.isListening || instance.isKilledByUser || checks.wasAway(instance.machine, instance.startedAtMs))
      return
    if (instance.isBusy && time.nowMs < instance.askedAtMs + BUSY_SECS_MAX * 1_000)
      checks.fail('busy', `${instance} is stopped during a job; its last request came at ${instance.askedAtMs}`)
    if (this.#mayBeReplaced(instance) || this.#mayLoseRoom(instance)) return
    const { id } = instance.definition
    const others = [...this.#world.instances.values()].filter(
      other => other !== instance && other.definition.id === id && other.isActive,
    )
    // Only at the limit does an expired instance stop before its replacement starts.
    if (others.length > 0 || (instance.hasExpired && instance.definition.effective['max-instances'] === 1)) return
    const usedAtMs = this.#usedAtMs.get(id) ?? Number.NEGATIVE_INFINITY
    if (time.nowMs < usedAtMs + this.#keepWarmMsOf(instance.program))
      checks.fail('keep-warm', `${instance} is the last instance, and is stopped after a request at ${usedAtMs}`)
    if (this.#isOwedStandby(instance)) checks.fail('standby', `${instance} is stopped instead of going on standby`)
  }

  /** Returns the time that the operator has asked for, whatever Waiter has made of it. */
  #keepWarmMsOf({ token }: Program): number {
    return Number(this.#world.mix.tokens.find(({ name }) => name === token)?.keys['keep-warm-secs'] ?? 0) * 1_000
  }

  /** Whether anything that the operator has done, or a withdrawal, may be the reason for a stop. */
  #mayBeReplaced({ program, definition, startedAtMs }: SimInstance): boolean {
    const { checks } = this.#world
    const record = checks.tokens.find(program.token)?.record
    const isLatest = record?.version === program.version && record['secrets-id'] === secretsRefOf(definition.core)?.id
    if (!isLatest || record.maintenance !== undefined || checks.tokens.wasWithdrawn(program)) return true
    return checks.wasCalled(program.token, startedAtMs)
  }

  /** Whether another service may need the room. That can be another version of the same token. */
  #mayLoseRoom({ definition }: SimInstance): boolean {
    const { mix, machines } = this.#world
    const hasRival = machines.some(({ services }) => [...services.keys()].some(id => id !== definition.id))
    return mix.settings.capacity !== undefined && hasRival
  }

  #isOwedStandby({ definition, startedAtMs, healthyAtMs, wasOfferedStandby, hasExpired }: SimInstance): boolean {
    const { mix, hostErrorsAtMs } = this.#world
    if (hasExpired || !mix.settings.standbyMemMb || definition.core['idle-timeout-mins'] !== undefined) return false
    return !wasOfferedStandby && healthyAtMs - startedAtMs > QUICK_START_MS && hostErrorsAtMs < startedAtMs
  }
}
