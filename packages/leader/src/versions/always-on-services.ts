import type { ServiceId, WorkQueue } from '@waiter/base'
import type { SourceToken } from '@waiter/protocol'
import {
  computeEffectiveDescription,
  isKillInForce,
  keepsRunning,
  planAlwaysOnToken,
  planHeldTag,
  planKeptService,
  readTarget,
  tokenEtag,
  type VersionLookup,
  type WantedService,
} from '@waiter/services'
import { isAlwaysOn } from '../services/is-always-on.ts'
import type { ManagedService } from '../services/managed-service.ts'
import type { LeaderState, ServiceCommands } from '../state/leader-state.ts'
import type { DeletedServices } from './deleted-services.ts'
import { type ArchivedService, archivedOf, type ServiceArchive } from './service-archive.ts'
import type { StalenessTracker } from './staleness-tracker.ts'
import type { TokenKnowledge } from './token-knowledge.ts'

/** How many tokens are reconciled in one turn of the event loop. */
const TOKENS_PER_TURN = 20
/** Services that headers alone describe are filed under this name, which no token can have. */
const NO_TOKEN = ''

export interface AlwaysOnParts {
  readonly commands: ServiceCommands
  readonly knowledge: TokenKnowledge
  readonly tracker: StalenessTracker
  readonly archive: ServiceArchive
  readonly deleted: DeletedServices
  readonly findOverrides: VersionLookup['findOverrides']
}

/**
 * The step of reconciliation that starts services without a request. It runs after a write, after a withdrawal, when a
 * service appears or disappears, when a hold begins or ends, and when this node becomes leader. A service that has a stored record, but that the
 * scheduler does not list, was running before a reboot.
 */
export class AlwaysOnServices {
  readonly #state: LeaderState
  readonly #parts: AlwaysOnParts
  readonly #input: VersionLookup
  /** The stored records of the services that do not run, and that must either start again or stay stopped, by token. */
  readonly #absent = new Map<string, Map<ServiceId, ArchivedService>>()
  /** The services that a user is killing, with the writes that their tokens had at that moment. */
  readonly #killed = new WeakMap<ManagedService, { writes: readonly SourceToken[]; isStored: boolean }>()
  /** The always-on tokens that keep each service alive. */
  readonly #keptBy = new WeakMap<ManagedService, Set<string>>()
  /** For each token whose schedule has windows, the instances that they keep at present. */
  readonly #scheduled = new Map<string, number>()
  /** The held tokens, each with a root that holds it. */
  readonly #held = new Map<string, string>()
  /** The held tokens that keep each service alive, each with its root. */
  readonly #holds = new WeakMap<ManagedService, Map<string, string>>()
  /** For each token, the addresses of its tags that links hold or have just released, with the service of each. */
  readonly #heldTags = new Map<string, Map<string, ServiceId | undefined>>()
  readonly #queue: WorkQueue
  /** A user waits for a held token, so it does not queue behind the others. */
  readonly #heldQueue: WorkQueue
  #isStarted = false

  constructor(state: LeaderState, parts: AlwaysOnParts) {
    const { knowledge, findOverrides } = parts
    this.#state = state
    this.#parts = parts
    this.#queue = state.openQueue({ work: name => this.#reconcile(name), atOnce: TOKENS_PER_TURN })
    this.#heldQueue = state.openQueue({ work: name => this.#reconcile(name), atOnce: TOKENS_PER_TURN })
    this.#input = {
      findLive: name => knowledge.findLive(name),
      findRollout: name => knowledge.findRollout(name),
      findOverrides,
      config: state.options.services,
    }
  }

  /** Begins to reconcile. The tokens, the overrides, the running services and their stored records must be known. */
  start(): void {
    this.#isStarted = true
    for (const service of this.#state.services.values()) this.serviceChanged(service)
    const alwaysOn = this.#parts.knowledge.findMentioning('alwaysOn')
    for (const name of [
      ...this.#held.keys(),
      ...this.#heldTags.keys(),
      ...this.#absent.keys(),
      ...this.#scheduled.keys(),
      ...alwaysOn,
    ])
      this.tokenChanged(name)
  }

  /** Sets how many instances a token's schedule keeps: 0 between windows, and undefined if it has none. */
  setScheduled(name: string, count: number | undefined): void {
    if (count === this.#scheduled.get(name)) return
    if (count === undefined) this.#scheduled.delete(name)
    else this.#scheduled.set(name, count)
    this.tokenChanged(name)
  }

  /** Sets the root that holds a token or the address of a tag, or undefined if none does. */
  setHeld(name: string, root: string | undefined): void {
    if (root === this.#held.get(name)) return
    if (root === undefined) this.#held.delete(name)
    else this.#held.set(name, root)
    this.tokenChanged(name)
    const { callee, tag } = readTarget(name)
    if (tag === undefined) return
    const tags = this.#heldTags.get(callee) ?? new Map<string, ServiceId | undefined>()
    this.#heldTags.set(callee, tags.set(name, tags.get(name)))
    this.tokenChanged(callee)
  }

  tokenChanged(name: string): void {
    const queue = this.#held.has(name) || this.#heldTags.has(name) ? this.#heldQueue : this.#queue
    if (this.#isStarted) queue.mark(name)
  }

  /** Handles a service that has started, or has been reached through another write. */
  serviceChanged(service: ManagedService): void {
    const isKept = keepsRunning(service.definition.effective)
    for (const name of service.references.tokenNames) {
      this.#absent.get(name)?.delete(service.id)
      const hasReason = isKept || this.#scheduled.has(name) || this.#held.has(name)
      if (hasReason || this.#parts.knowledge.mentions(name, 'alwaysOn')) this.tokenChanged(name)
    }
  }

  /** Takes the stored record of a service that does not run. */
  addAbsent(id: ServiceId, record: ArchivedService): void {
    const names = record['source-tokens'].flat().map(({ token }) => token)
    for (const name of record['on-the-fly'] || names.length === 0 ? [NO_TOKEN, ...names] : names) {
      this.#absent.set(name, (this.#absent.get(name) ?? new Map()).set(id, record))
      this.tokenChanged(name)
    }
  }

  /** Notes that a user kills the service. */
  noteKill(service: ManagedService): void {
    const writes = service.references.tokenNames.flatMap(token => {
      const latest = this.#input.findLive(token)
      return latest === undefined ? [] : [{ token, version: tokenEtag(latest) }]
    })
    // Before the start it is unknown which services are always on.
    const isStored = writes.length > 0 && (!this.#isStarted || isAlwaysOn(service) || this.#mayBeKept(service))
    this.#killed.set(service, { writes, isStored })
  }

  /** Asks the service's tokens, because they may still wait in the queue. A window counts as open until it is planned. */
  #mayBeKept({ id, references, staleness }: ManagedService): boolean {
    if (staleness !== undefined) return false
    return references.tokenNames.some(name => {
      const isOpen = this.#scheduled.get(name) ?? this.#input.findLive(name)?.schedule?.some(one => 'instances' in one)
      return planAlwaysOnToken(name, this.#input, Boolean(isOpen)).kept.includes(id)
    })
  }

  /** Handles a service that the scheduler no longer has. @returns its record, if that must stay in the store */
  forget(service: ManagedService): ArchivedService | undefined {
    const kill = this.#killed.get(service)
    // A hold may have begun during the deletion.
    for (const name of service.references.tokenNames)
      if (kill === undefined && this.#held.has(name)) this.tokenChanged(name)
    if (!(kill?.isStored ?? isAlwaysOn(service))) return undefined
    const record = { ...archivedOf(service), 'killed-at': kill?.writes }
    this.addAbsent(service.id, record)
    return record
  }

  #reconcile(name: string): void {
    const { tracker } = this.#parts
    const { wanted, kept } = planAlwaysOnToken(name, this.#input, Boolean(this.#scheduled.get(name)))
    this.#need(wanted, name)
    const root = this.#held.get(name)
    const held = root === undefined ? undefined : planAlwaysOnToken(name, this.#input, true)
    this.#need(held?.wanted ?? [], name, root)
    for (const service of [...tracker.servicesOf(name)]) {
      this.#keep(service, name, kept.includes(service.id))
      this.#hold(service, name, held?.kept.includes(service.id) ? root : undefined)
      if (this.#killed.has(service) || !keepsRunning(service.definition.effective)) continue
      this.#need(planKeptService(service.definition, service.references.all(), this.#input).wanted, name)
    }
    this.#reconcileTags(name)
    const absent = this.#absent.get(name) ?? new Map<ServiceId, ArchivedService>()
    for (const [id, record] of [...absent]) {
      if (!this.#state.services.has(id) && !this.#settle(id, record, name)) continue
      absent.delete(id)
      // A record that no service needs would keep its release from being collected.
      if (!this.#state.services.has(id)) this.#parts.deleted.removeLater(id)
    }
    if (absent.size === 0) this.#absent.delete(name)
  }

  #reconcileTags(name: string): void {
    const tags = this.#heldTags.get(name) ?? new Map<string, ServiceId | undefined>()
    for (const [address, before] of tags) {
      const root = this.#held.get(address)
      // A token that has the name of an address is held as any other.
      const isTag = root !== undefined && this.#input.findLive(address) === undefined
      const wanted = isTag ? planHeldTag(address, this.#input) : undefined
      const id = wanted?.definition.id
      this.#need(wanted === undefined ? [] : [wanted], name, root)
      for (const one of new Set([before, id])) {
        const service = one === undefined ? undefined : this.#state.services.get(one)
        if (service !== undefined) this.#hold(service, address, one === id ? root : undefined)
      }
      if (root === undefined) tags.delete(address)
      else tags.set(address, id)
    }
    if (tags.size === 0) this.#heldTags.delete(name)
  }

  /** Starts a service that does not run, or its successor. @returns false if its record is still needed */
  #settle(id: ServiceId, record: ArchivedService, name: string): boolean {
    const { archive, knowledge, findOverrides } = this.#parts
    const { core, 'killed-at': killedAt } = record
    if (killedAt !== undefined) {
      // A kill ends with the window of a schedule, so that the next window starts the service again.
      const isBetweenWindows = this.#scheduled.get(name) === 0 && !this.#input.findLive(name)?.['always-on']
      if (isKillInForce(killedAt, this.#input) && !isBetweenWindows) return false
      void archive.remove(id)
      return true
    }
    const effective = computeEffectiveDescription(core, this.#input.config, findOverrides(id))
    const references = [...(record['on-the-fly'] ? [[]] : []), ...record['source-tokens']].map(sources => ({ sources }))
    // While requests can still reach the service, its record lets the API find it by its id, to resume it for example.
    if (!keepsRunning(effective)) return references.length === 0 || knowledge.stalenessOf(id, references) !== undefined
    const { wanted, isPaused } = planKeptService({ id, core, effective }, references, this.#input)
    this.#need(wanted, name)
    if (this.#state.services.has(id)) return true
    // The record stays for as long as the service may run on a host that cannot be reached.
    if (!isPaused) void archive.put(id, { ...record, 'is-replaced': true })
    return !isPaused
  }

  /** @param root the token that holds this one, if that is the reason */
  #need(wanted: readonly WantedService[], name: string, root?: string): void {
    for (const { definition, reference } of wanted) {
      const service = this.#state.services.get(definition.id)
      const killedAt = service
        ? this.#killed.get(service)?.writes
        : this.#absent.get(name)?.get(definition.id)?.['killed-at']
      if (killedAt !== undefined && isKillInForce(killedAt, this.#input)) continue
      // A running service gets the newest write as a reference, because its older ones drop out of the token's history.
      if (service?.references.has(reference)) continue
      const cause = this.#scheduled.get(name) ? 'A window of its schedule is open' : 'The service is always on'
      if (root === undefined) this.#parts.commands.startUnasked(definition, reference, cause)
      else this.#parts.commands.startHeld(definition, reference, root)
      if (service !== undefined || root !== undefined) continue
      this.#state.log.info({ serviceId: definition.id, token: name }, 'starting an always-on service')
    }
  }

  #keep(service: ManagedService, name: string, isKept: boolean): void {
    if (!isKept && !service.needs.hasAlwaysOnToken) return
    const names = this.#keptBy.get(service) ?? new Set()
    if (isKept) names.add(name)
    else names.delete(name)
    this.#keptBy.set(service, names)
    service.needs.hasAlwaysOnToken = names.size > 0
    service.needs.scheduledInstances = Math.max(0, ...[...names].map(one => this.#scheduled.get(one) ?? 0))
    this.#state.touch(service)
  }

  #hold(service: ManagedService, name: string, root: string | undefined): void {
    if (root === this.#holds.get(service)?.get(name)) return
    const holds = this.#holds.get(service) ?? new Map<string, string>()
    if (root === undefined) holds.delete(name)
    else holds.set(name, root)
    this.#holds.set(service, holds)
    service.needs.heldBy = holds.values().next().value
    this.#state.touch(service)
  }
}
