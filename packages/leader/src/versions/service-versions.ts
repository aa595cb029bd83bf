import type { Millis, ServiceId } from '@waiter/base'
import type { SourceToken, SuccessionRequest } from '@waiter/protocol'
import type { Superseded } from '@waiter/scaling'
import {
  createSimpleEntitlements,
  type Descriptor,
  findWithdrawal,
  type OverridesRecord,
  pinnedVersionOf,
  RAW_SERVICE_ID_PREFIX,
  ReferenceHistory,
  type RolloutRecord,
  type TokenRecord,
} from '@waiter/services'
import type { StoreMirror } from '@waiter/store/port'
import type { ManagedService } from '../services/managed-service.ts'
import type { Migrations } from '../services/migrations.ts'
import type { LeaderState, ServiceCommands } from '../state/leader-state.ts'
import type { OpenSchedules, Schedules } from '../state/schedules-port.ts'
import { AlwaysOnServices } from './always-on-services.ts'
import { DeletedServices } from './deleted-services.ts'
import { deleteUnlessServing } from './deleted-tokens.ts'
import { PinnedServices } from './pinned-services.ts'
import { RolloutReconciler } from './rollout-reconciler.ts'
import { type ArchivedService, ServiceArchive } from './service-archive.ts'
import { SleepingTokens } from './sleeping-tokens.ts'
import { StalenessTracker } from './staleness-tracker.ts'
import { StatusPages } from './status-pages.ts'
import { SuccessionController } from './succession-controller.ts'
import { SupersededVersions } from './superseded-versions.ts'
import { TagExpiry } from './tag-expiry.ts'
import { TokenHolds } from './token-holds.ts'
import { TokenKnowledge } from './token-knowledge.ts'
import { UnlinkedServices } from './unlinked-services.ts'
import { UseRecords } from './use-records.ts'

/** The retry delay after the stored service records could not be read. */
const RESTORE_RETRY_MS = 1_000
/** How many tokens of dormant services a new leader reads in one turn of the event loop. */
const TOKENS_PER_TURN = 100

/**
 * Tracks services as versions of tokens: which tokens refer to them, whether they are stale, and which version replaces
 * which.
 */
export class ServiceVersions {
  readonly successions: SuccessionController
  readonly rollouts: RolloutReconciler
  readonly holds: TokenHolds
  readonly pinned: PinnedServices
  readonly statusPages: StatusPages
  /** The token references of services that are not running. */
  readonly history: ReferenceHistory = new ReferenceHistory()
  /** Called after a token has changed. */
  onTokenChange: (token: string) => void = () => undefined
  /** Called for each stored service that the scheduler did not list when this node became leader. */
  onAbsent: (serviceId: ServiceId, tokens: readonly string[]) => void = () => undefined
  readonly #state: LeaderState
  readonly #commands: ServiceCommands
  readonly #archive: ServiceArchive
  readonly #deleted: DeletedServices
  readonly #knowledge: TokenKnowledge
  readonly #sleeping: SleepingTokens
  readonly #superseded: SupersededVersions
  readonly #alwaysOn: AlwaysOnServices
  readonly #schedules: Schedules
  readonly #unlinked: UnlinkedServices
  readonly #use: UseRecords
  readonly #expiry: TagExpiry
  /** Resolves when the stored records of all services have been read once. */
  readonly #restored = Promise.withResolvers<void>()
  /** The services that users have killed until then. The listing takes many turns, and may have their older records. */
  #killedEarly: Set<ServiceId> | undefined = new Set()
  #loading: Promise<void> | undefined
  /** The write that has recorded the end of each service. */
  readonly #lastWrites = new WeakMap<ManagedService, Promise<void>>()
  readonly #tracker = new StalenessTracker()
  readonly standings: StalenessTracker['shown'] = this.#tracker.shown

  constructor(
    state: LeaderState,
    commands: ServiceCommands,
    overrides: StoreMirror<OverridesRecord>,
    migrations: Migrations,
    openSchedules: OpenSchedules,
  ) {
    this.#state = state
    this.#commands = commands
    this.#archive = new ServiceArchive(state)
    this.#deleted = new DeletedServices(state, this.#archive)
    this.#knowledge = new TokenKnowledge(
      state,
      token => this.#tokenChanged(token),
      token => this.#hasService(token),
    )
    this.pinned = new PinnedServices(state, this.#knowledge)
    this.#sleeping = new SleepingTokens(state, this.#knowledge, this.#tracker)
    this.#unlinked = new UnlinkedServices(state, this.#knowledge, (one, source) =>
      this.addReference(one, [source], false),
    )
    this.#use = new UseRecords(state, this.#knowledge)
    this.#expiry = new TagExpiry(state, this.#knowledge, this.pinned)
    this.statusPages = new StatusPages(state, commands, this.#knowledge, this.#tracker)
    this.#superseded = new SupersededVersions(state, {
      findLive: token => this.#knowledge.findLive(token),
      findRollout: token => this.#knowledge.findRollout(token),
      servicesOf: token => this.#tracker.servicesOf(token),
    })
    this.#alwaysOn = new AlwaysOnServices(state, {
      commands,
      knowledge: this.#knowledge,
      tracker: this.#tracker,
      archive: this.#archive,
      deleted: this.#deleted,
      findOverrides: serviceId => overrides.find(serviceId)?.overrides,
    })
    this.#loading = Promise.all([this.#knowledge.ready, overrides.ready, this.#restored.promise]).then(() => {
      this.#loading = undefined
      this.#alwaysOn.start()
    })
    this.holds = new TokenHolds({
      entitlements: state.options.entitlements ?? createSimpleEntitlements(),
      findLive: name => this.#knowledge.findLive(name),
      servicesOf: name => this.#tracker.servicesOf(name),
      setHeld: (name, root) => this.#alwaysOn.setHeld(name, root),
    })
    this.#schedules = openSchedules(state, {
      findLive: name => this.#knowledge.findLive(name),
      keepInstances: (name, count) => this.#alwaysOn.setScheduled(name, count),
      awaitsCall: name => [...this.#tracker.servicesOf(name)].some(({ needs }) => needs.jobWait?.kind === 'call'),
    })
    void this.#knowledge.ready.then(() => this.#schedules.start(this.#knowledge.findMentioning('schedule')))
    this.successions = new SuccessionController(state, this.#knowledge, migrations)
    this.rollouts = new RolloutReconciler(state, {
      knowledge: this.#knowledge,
      successions: this.successions,
    })
  }

  /** Watches tokens and rollout records until the term ends. */
  async run(): Promise<void> {
    void this.#knowledge.ready.then(() => {
      const later = this.#state.openQueue({ work: token => this.#tokenChanged(token), atOnce: TOKENS_PER_TURN })
      const tokens = [...this.#state.services.values()].flatMap(({ references }) => references.tokenNames)
      for (const token of new Set(tokens))
        if ([...this.servicesOf(token)].every(service => this.#state.isDormant(service))) later.mark(token)
        else this.#tokenChanged(token)
      this.rollouts.resume()
    })
    void Promise.all([this.#knowledge.ready, this.statusPages.ready]).then(() => this.statusPages.pruneAll())
    await Promise.all([this.#knowledge.run(), this.statusPages.run(), this.#use.run()])
  }

  /**
   * Returns the existing tokens that refer to a service, or whose version it pins. The list is empty if the service is
   * used on the fly, and undefined if no token is known.
   */
  tokensOf({ definition, references }: ManagedService): readonly TokenRecord[] | undefined {
    if (references.isOnTheFly) return []
    const pinned = pinnedVersionOf(definition.core)
    const names = pinned === undefined ? references.tokenNames : [pinned.token]
    const tokens = names.flatMap(name => this.#knowledge.findLive(name) ?? [])
    return tokens.length === 0 ? undefined : tokens
  }

  /** Converts the time of a token's write to the leader's clock. */
  readonly momentOfWrite = (wallMs: Millis): Millis => this.#knowledge.momentOfWrite(wallMs)

  /** Resolves when all tokens are known. */
  get tokensLoaded(): Promise<void> {
    return this.#knowledge.ready
  }

  /** Resolves when the tokens, the overrides and the records of services are known. It is undefined from then on. */
  get loading(): Promise<void> | undefined {
    return this.#loading
  }

  isLive(token: string): boolean {
    return this.#knowledge.isLive(token)
  }

  findLive(token: string): TokenRecord | undefined {
    return this.#knowledge.findLive(token)
  }

  findRollout(token: string): RolloutRecord | undefined {
    return this.#knowledge.findRollout(token)
  }

  /** Resolves a token's latest version, or its fallback if the latest one is withdrawn. */
  findServing(token: string, requester: string | undefined): Descriptor | undefined {
    return this.#knowledge.servingOf(token, requester)
  }

  servicesOf(token: string): Iterable<ManagedService> {
    return this.#tracker.servicesOf(token)
  }

  /** Returns the services to which a token has led, and that run although no token leads to them any more. */
  supersededOf(token: string): readonly ManagedService[] {
    return [...this.#tracker.servicesOf(token)].filter(
      ({ staleness, requested }) => staleness !== undefined && requested > 0,
    )
  }

  /** Says how a service is superseded at this moment. Its `needs` lag behind if it has just got a new reference. */
  findSuperseded(service: ManagedService): Superseded | undefined {
    if (service.needs.superseded !== undefined) return service.needs.superseded
    const staleness = this.#knowledge.staleness(service)
    const sinceMs = staleness?.sinceMs && this.momentOfWrite(staleness.sinceMs)
    return staleness && this.#superseded.describe(service, { ...staleness, sinceMs })
  }

  /** Returns true if a token sends new requests to the service. */
  isCurrent(service: ManagedService): boolean {
    return service.references.tokenNames.length > 0 && this.#knowledge.staleness(service) === undefined
  }

  /** Records that a request has reached a service through these tokens, or on the fly. */
  addReference(service: ManagedService, sourceTokens: readonly SourceToken[], isNewService: boolean): void {
    if (isNewService) service.references.addOthers(this.history.take(service.id))
    const isNews = service.references.add(sourceTokens)
    if (!isNews && !isNewService) return
    this.#follow(service)
    this.#archive.save(service)
  }

  /** Restores the stored references of running services. @param isFirst true after the scheduler's first listing */
  async restore(isFirst = false): Promise<void> {
    const isRead = await this.#archive.restore(
      this.#state.services,
      service => this.#follow(service),
      isFirst ? (serviceId, record) => this.#addAbsent(serviceId, record) : undefined,
    )
    if (isRead) this.#linkUnrecorded()
    if (!isRead) this.#state.later(RESTORE_RETRY_MS, () => void this.restore(isFirst))
    else if (isFirst) {
      this.#killedEarly = undefined
      this.#restored.resolve()
    }
  }

  /** Notes that a user kills the service. Resolves when it has gone, and a later leader would not start it again. */
  async kill(service: ManagedService): Promise<void> {
    this.#alwaysOn.noteKill(service)
    this.#killedEarly?.add(service.id)
    await service.gone
    await this.#lastWrites.get(service)
  }

  /** Returns true if any of these tokens is known to have been deleted. */
  isAnyDeleted(sourceTokens: readonly SourceToken[]): boolean {
    return this.#knowledge.isAnyDeleted(sourceTokens)
  }

  isWithdrawn({ definition, sourceTokens: tokens }: SuccessionRequest): boolean {
    return findWithdrawal({ serviceId: definition.id, tokens }, name => this.#knowledge.findRollout(name)) !== undefined
  }

  /** Checks whether any token still refers to the service. @returns when the next check is due */
  review(service: ManagedService, nowMs: Millis): Millis {
    this.rollouts.review(service)
    if (service.hasOnlyDeletedTokens) deleteUnlessServing(service, nowMs)
    const { isChanged, nextMs } = this.#tracker.refresh(service, this.#knowledge, this.#state.clock)
    if (isChanged) this.#state.publish(service)
    if (this.#tracker.wantsSuccessor(service, nowMs, this.#state.settledAtMs)) {
      const latest = this.#knowledge.latestOf(service)
      if (latest !== undefined && latest.serviceId !== service.id)
        this.#commands.need(latest.definition, latest.reference)
    }
    this.#superseded.review(service)
    this.#sleeping.review(service)
    return Math.min(nextMs, this.pinned.review(service, nowMs))
  }

  forget(service: ManagedService): void {
    this.#tracker.forget(service)
    this.#unlinked.forget(service)
    this.pinned.forget(service)
    this.holds.serviceChanged(service)
    this.#deleted.cancel(service.id)
    const kept = this.#alwaysOn.forget(service)
    this.#lastWrites.set(service, kept === undefined ? this.#deleted.add(service) : this.#archive.put(service.id, kept))
    const { references } = service
    this.history.add(service.id, [...(references.others ?? []), ...references.all().map(({ sources }) => sources)])
    for (const token of references.tokenNames) if (!this.#hasService(token)) this.#knowledge.release(token)
    // The locks and the statistics read the tokens once more after this.
    this.#sleeping.releaseLater(service)
  }

  /** Restarts a deleted service with all its token references. */
  needAgain(former: ManagedService): void {
    const { definition, id } = former
    const references = former.references.all()
    const raw = [{ token: RAW_SERVICE_ID_PREFIX + id, version: '' }]
    const sources = references.length === 0 ? [raw] : references.map(reference => reference.sources)
    for (const tokens of sources) this.#commands.need(definition, tokens)
  }

  #hasService(token: string): boolean {
    return [...this.servicesOf(token)].length > 0
  }

  /** A service has no record if the last leader ended before it wrote one. Routers may have named its tokens already. */
  #linkUnrecorded(): void {
    for (const service of this.#state.services.values())
      if (service.references.all().length === 0)
        for (const sources of this.history.take(service.id)) this.addReference(service, sources, false)
    this.#unlinked.collect()
  }

  /** Takes the stored record of a service that the scheduler does not list. */
  #addAbsent(id: ServiceId, record: ArchivedService): void {
    const tokens = record['source-tokens'].flat().map(({ token }) => token)
    this.onAbsent(id, [...new Set(tokens)])
    if (this.#killedEarly?.has(id)) return
    if (record['is-replaced']) this.#deleted.removeLater(id)
    else this.#alwaysOn.addAbsent(id, record)
  }

  /** Handles a write of a token, or a change of its rollout record. */
  #tokenChanged(token: string): void {
    this.#unlinked.link(token)
    for (const service of this.#tracker.tokenChanged(token)) {
      this.#tracker.checkDeleted(service, this.#knowledge)
      this.#commands.chooseScaling(service)
      this.rollouts.invalidate(service)
      this.#state.touch(service)
    }
    for (const service of this.pinned.of(token)) this.#commands.chooseScaling(service)
    this.pinned.tokenChanged(token)
    this.statusPages.prune(token)
    this.#use.tokenChanged(token)
    this.#expiry.tokenChanged(token)
    this.onTokenChange(token)
    this.holds.tokenChanged(token)
    this.#alwaysOn.tokenChanged(token)
    if (this.#knowledge.isLoaded) this.#schedules.tokenChanged(token, this.#knowledge.mentions(token, 'schedule'))
    this.rollouts.resume(token)
  }

  #follow(service: ManagedService): void {
    this.#tracker.checkDeleted(service, this.#knowledge)
    this.rollouts.invalidate(service)
    this.#tracker.add(service, this.#state.clock.nowMs())
    this.statusPages.remember(service)
    this.#commands.redefine(service.id)
    this.holds.serviceChanged(service)
    this.#alwaysOn.serviceChanged(service)
    this.#state.touch(service)
  }
}
