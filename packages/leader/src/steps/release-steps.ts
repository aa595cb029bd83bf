import {
  addStepRun,
  adoptStepRun,
  decideStep,
  dismissSuccesses,
  explainStep,
  findStepSuccess,
  findUnfinishedRun,
  listStepKeys,
  mayHaveRunUnrecorded,
  type ReleaseStep,
  recoverStepRuns,
  releaseStepOf,
  type StepDecision,
  type StepObstacle,
  type StepRecord,
} from '@waiter/applications'
import { BoundedMap, type Millis, WaiterError, type WorkQueue } from '@waiter/base'
import type { StepHistory } from '@waiter/schedulers'
import {
  type Descriptor,
  isSingleInstance,
  joinVersionName,
  pinnedVersionOf,
  platformOfPlace,
  type RolloutRecord,
  type ServiceDefinition,
  type StepRun,
  type TokenRecord,
  tokenEtag,
} from '@waiter/services'
import { lockNamesOf, ownTokenOf } from '../locks/lock-members.ts'
import type { ManagedService } from '../services/managed-service.ts'
import type { Migrations } from '../services/migrations.ts'
import type { Preparation } from '../services/service-obstacles.ts'
import type { StartGate, StartLimit } from '../services/start-gate.ts'
import type { LeaderState } from '../state/leader-state.ts'
import { StepDirectories } from './step-directories.ts'
import { StepRuns, type StepRunsOptions } from './step-runs.ts'
import { StepStore } from './step-store.ts'

const TOKENS_AT_ONCE = 32
const AWAITED_TOKENS_MAX = 1_000
/** The delay before the leader looks again for a place that can run a step. */
const PLACE_RETRY_MS = 1_000
/** How long a service keeps its first instance after its step, even if the request that asked for it has gone. */
const EXPECT_REQUEST_MS = 30_000
const NOT_LOADED: StepObstacle = { cause: 'release-step', message: 'The leader is loading its records.' }
const NOT_SURVEYED: StepObstacle = { cause: 'release-step', message: 'A host has yet to report its tasks.' }
const BEGINNING: StepObstacle = { cause: 'release-step', message: 'A release step is about to begin.' }

/** The leader's knowledge of tokens. */
export interface StepTokens {
  isLive(token: string): boolean
  findLive(token: string): TokenRecord | undefined
  findRollout(token: string): RolloutRecord | undefined
  findServing(token: string, requester: string | undefined): Descriptor | undefined
  servicesOf(token: string): Iterable<ManagedService>
  readonly pinned: { of(token: string): Iterable<ManagedService> }
}

export interface StepSecrets {
  revisionOf(service: ManagedService): number | undefined
}

/**
 * Keeps a version from starting instances before its release step has succeeded. `decideStep` decides. This class gathers
 * the facts and stores a run before its task starts; `StepRuns` does the rest. The autoscaler asks it before every start.
 */
export class ReleaseSteps implements StartGate, Migrations {
  readonly rule = 'release-step'
  readonly #state: LeaderState
  readonly #tokens: StepTokens
  readonly #secrets: StepSecrets
  readonly #store: StepStore
  readonly #directories: StepDirectories
  readonly #runs: StepRuns
  readonly #steps = new WeakMap<ManagedService, ReleaseStep | undefined>()
  /** The services whose last scaling decision asked for an instance that their locks allow. */
  readonly #wanting = new WeakSet<ManagedService>()
  readonly #migrated = new WeakSet<ManagedService>()
  readonly #withPendingLine = new WeakSet<ManagedService>()
  /** The obstacle that kept each service from starting an instance at its last review. */
  readonly #obstacles = new WeakMap<ManagedService, StepObstacle>()
  /** For each token, the service whose run is being placed and stored. */
  readonly #beginning = new Map<string, ManagedService>()
  readonly #due: WorkQueue<ManagedService>
  /** The reason why no place was found for a service's step. */
  readonly #unplaced = new WeakMap<ManagedService, WaiterError>()
  /** The tokens of adopted runs that the store lacks. They are lost and not deleted, so their results must stay. */
  readonly #awaited = new BoundedMap<string, true>(AWAITED_TOKENS_MAX)
  #isReady = false
  #isSurveyed = false

  constructor(state: LeaderState, tokens: StepTokens, secrets: StepSecrets, startTask: StepRunsOptions['startTask']) {
    this.#state = state
    this.#tokens = tokens
    this.#secrets = secrets
    this.#store = new StepStore(state, token => this.#recordChanged(token))
    this.#directories = new StepDirectories(state, {
      servicesOf: token => this.#allOf(token),
      onChange: token => this.#recordChanged(token),
    })
    this.#runs = new StepRuns(state, {
      store: this.#store,
      startTask,
      findServing: token => this.#findServing(token),
      onEnd: (token, run) => this.#ended(token, run),
    })
    this.#due = state.openQueue({ work: service => this.#begin(service), atOnce: TOKENS_AT_ONCE })
  }

  /** Resolves when the stored records have been loaded. */
  get ready(): Promise<unknown> {
    return Promise.all([this.#store.mirror.ready, this.#directories.mirror.ready])
  }

  /**
   * Watches the records until the term ends.
   *
   * @param loaded resolves when records, tokens, secrets and services are known
   * @param surveyed resolves when the hosts have had their time to name their tasks
   */
  async run(loaded: Promise<unknown>, surveyed: Promise<unknown>): Promise<void> {
    const reviewWanting = (): void => {
      for (const service of this.#state.services.values()) if (this.#wanting.has(service)) this.#state.touch(service)
    }
    void surveyed.then(() => {
      this.#isSurveyed = true
      reviewWanting()
    })
    void loaded.then(() => {
      this.#isReady = true
      for (const [token] of this.#store.mirror.entries()) {
        this.#recordChanged(token)
        this.tokenChanged(token)
      }
      reviewWanting()
    })
    await Promise.all([this.#store.mirror.run(), this.#directories.mirror.run()])
  }

  /** Stores a run that only its host knew. */
  adopt(token: string, run: StepRun): Promise<void> {
    if (this.#tokens.findLive(token) === undefined) this.#awaited.setNewest(token, true)
    return this.#store.update(token, record => adoptStepRun(record, run))
  }

  /** Forgets the finished runs of a deleted token, so that a new token of its name runs its steps. */
  tokenChanged(token: string): void {
    if (this.#tokens.isLive(token)) return void this.#awaited.delete(token)
    if (!this.#isReady || this.#store.find(token) === undefined || this.#awaited.has(token)) return
    void this.#store.update(token, record => {
      const run = findUnfinishedRun(record)
      return run && { runs: [run] }
    })
  }

  /** Begins the step of a service that wants an instance, if it is due. */
  prepare(service: ManagedService, from: number, to: number): void {
    setMember(this.#wanting, service, to > from)
    this.review(service)
  }

  findLimit(service: ManagedService, from: number, to: number): StartLimit | undefined {
    const obstacle = to > from ? this.#obstacles.get(service) : undefined
    return obstacle && { atMost: from, reason: obstacle.message }
  }

  hasMigrated(service: ManagedService): boolean {
    return this.#migrated.has(service)
  }

  mayRunReleaseLine(service: ManagedService): boolean {
    return this.#withPendingLine.has(service)
  }

  /** Queues the service's step if it is wanted and due, and updates what the service shows of release steps. */
  review(service: ManagedService): void {
    const own = this.#stepOf(service) && ownTokenOf(service.definition)
    if (own !== undefined && service.obstacles.needsStep) this.#beginAnew(service, own)
    let obstacle: StepObstacle | undefined
    for (const token of own === undefined ? lockNamesOf(service) : [own]) obstacle ??= this.#advance(service, token)
    if (obstacle === undefined) this.#obstacles.delete(service)
    else this.#obstacles.set(service, obstacle)
    const newest = own === undefined ? undefined : this.#store.find(own)?.runs[0]
    const isOwn = newest?.serviceId === service.id
    const hasMigrated = isOwn ? newest.state === 'succeeded' : this.#isAheadOfFallback(service, own)
    setMember(this.#migrated, service, hasMigrated)
    setMember(this.#withPendingLine, service, this.#mayRunLine(service, own))
    // An ordinary wait matters only to the version of the step, and to a service that lacks its first instance.
    const isWaiting = isOwn || (this.#wanting.has(service) && service.requested === 0)
    const shown = isWaiting || obstacle?.cause === 'release-step-failed' ? obstacle : undefined
    const isStuck = this.#unplaced.get(service)?.code === 'WTR_START_FAILED'
    const preparation = shown === undefined ? null : preparationOf(shown, isStuck, this.#state.clock.nowMs())
    if (service.obstacles.setPreparation(preparation)) this.#state.touch(service)
  }

  /** The data on which the token's steps have run is gone. If the leader dies here, the platform reports that again. */
  #beginAnew(service: ManagedService, token: string): void {
    const owner = this.#isReady ? this.#tokens.findLive(token)?.owner : undefined
    if (owner !== undefined && service.deletion === undefined && this.#directories.evict(service, owner))
      void this.#store.update(token, record => dismissSuccesses(record, this.#stepOf(service)!.key))
  }

  #mayRunLine(service: ManagedService, token: string | undefined): boolean {
    const step = this.#stepOf(service)
    if (!this.#isReady || token === undefined || !step?.isOnEachHost) return false
    return findStepSuccess(this.#store.find(token), step.key, service.definition.effective['run-as-user']) === undefined
  }

  /** Returns true if an instance of the token may be running its line by itself. Its grace period limits that. */
  #isLineRunning(token: string): boolean {
    return [...this.#tokens.servicesOf(token)].some(
      service => this.mayRunReleaseLine(service) && service.staying().some(({ state }) => state === 'starting'),
    )
  }

  /** Returns true if the step has succeeded after that of the fallback, even if it ran for another service of the code. */
  #isAheadOfFallback(service: ManagedService, token: string | undefined): boolean {
    const fallback = token === undefined ? undefined : this.#tokens.findRollout(token)?.fallback
    if (token === undefined || fallback === undefined) return false
    const [key, former] = [this.#stepOf(service)?.key, releaseStepOf(fallback.token)?.key]
    const runs = key === former ? undefined : this.#store.find(token)?.runs
    return runs?.find(run => run.state === 'succeeded' && (run.key === key || run.key === former))?.key === key
  }

  /** Queues the step if it is wanted and due. @returns what keeps the service from starting an instance */
  #advance(service: ManagedService, token: string): StepObstacle | undefined {
    const step = this.#stepOf(service)
    if (!this.#isReady) return step !== undefined || isSingleInstance(service.definition.core) ? NOT_LOADED : undefined
    if (!this.#isSurveyed && this.#mayMeetUnknownTask(service, token)) return NOT_SURVEYED
    const [record, beginning] = [this.#store.find(token), this.#beginning.get(token)]
    if (beginning !== undefined && [beginning, service].some(({ definition }) => isSingleInstance(definition.core)))
      return BEGINNING
    if (step === undefined && record === undefined) return undefined
    const decision = this.#decide(service, token, record)
    if (decision.kind !== 'run') {
      const pinned = pinnedVersionOf(service.definition.core)
      return explainStep(decision, token, service.id, pinned && joinVersionName(token, pinned.id))
    }
    if (!this.#isSurveyed) return NOT_SURVEYED
    if (this.#leavesLineToInstances(service)) return undefined
    const unplaced = this.#unplaced.get(service)
    if (this.#wanting.has(service) && !this.#due.has(service)) this.#due.mark(service)
    if (unplaced === undefined) return explainStep(decision, token, service.id)
    const message = `Its release step cannot begin. ${unplaced.message}`
    return { cause: unplaced.retryable ? 'release-step' : 'release-step-failed', message }
  }

  /** The host of a data directory knows the token's tasks, and starts no single instance beside them. */
  #mayMeetUnknownTask(service: ManagedService, token: string): boolean {
    return isSingleInstance(service.definition.core)
      ? !this.#directories.has(service)
      : this.#mayRunLine(service, token)
  }

  /** Where no task can run, the instances run the line in their command. Without any host, they could not start either. */
  #leavesLineToInstances(service: ManagedService): boolean {
    const code = this.#unplaced.get(service)?.code
    return code !== undefined && code !== 'WTR_NO_HOST' && this.#stepOf(service)?.isOnEachHost === true
  }

  #decide(service: ManagedService, token: string, record: StepRecord | undefined): StepDecision {
    const step = this.#stepOf(service)
    // Most decisions need neither of these two facts, and both hash the token.
    const isServing = (): boolean =>
      pinnedVersionOf(service.definition.core) !== undefined || this.#findServing(token)?.id === service.id
    const hasLatestCode = (): boolean => releaseStepOf(this.#tokens.findLive(token) ?? {})?.key === step!.key
    // The leader runs no step for a service that depends on its requester or parameters, so that one must not wait.
    const mayHaveRun = (): boolean =>
      service.instances.size > 0 ||
      ((record === undefined || hasLatestCode()) && !isServing()) ||
      mayHaveRunUnrecorded(step!.key, this.#tokens.findLive(token), this.#tokens.findRollout(token))
    const secretsRevision = this.#secrets.revisionOf(service)
    const isSingle = isSingleInstance(service.definition.core)
    return decideStep({
      record: this.#directories.view(record, service),
      serviceId: service.id,
      user: service.definition.effective['run-as-user'],
      step,
      isSingleInstance: isSingle,
      isSuperseded: service.staleness !== undefined,
      secretsRevision,
      isServing,
      mayHaveRun,
    })
  }

  /** Chooses a place, and stores the run. */
  async #begin(service: ManagedService): Promise<Millis | undefined> {
    const token = ownTokenOf(service.definition)!
    const isDue = (record: StepRecord | undefined): boolean =>
      this.#state.services.get(service.id) === service &&
      this.#wanting.has(service) &&
      this.#decide(service, token, record).kind === 'run'
    if (!isDue(this.#store.find(token))) return undefined
    const placed = await this.#place(service)
    if (placed === undefined) return this.#leavesLineToInstances(service) ? undefined : PLACE_RETRY_MS
    if (this.#beginning.has(token) || this.#isLineRunning(token) || !isDue(this.#store.find(token)))
      return PLACE_RETRY_MS
    const { place, history } = placed
    const run = this.#describeRun(service, token, place)
    const keys = listStepKeys(this.#tokens.findLive(token), this.#tokens.findRollout(token))
    const add = (stored: StepRecord | undefined): StepRecord | undefined => {
      // A restored store may lack a result that the platform has kept.
      const known = recoverStepRuns(stored, history?.finishedRuns ?? []) ?? stored
      // This run creates the directory. Afterwards nothing would show that the earlier steps ran on another one.
      const record = history?.isDataMissing ? dismissSuccesses(known, run.key) : known
      return this.#decide(service, token, record).kind === 'run' ? addStepRun(record, run, keys) : record
    }
    this.#beginning.set(token, service)
    // The writer logs why it gives up, and the next attempt follows.
    await this.#store.update(token, add).catch(() => undefined)
    this.#beginning.delete(token)
    if (this.#store.find(token)?.runs[0]?.task.id === run.task.id)
      this.#state.log.info({ token, serviceId: service.id, host: place }, 'starting a release step')
    this.#recordChanged(token)
    return PLACE_RETRY_MS
  }

  async #place(service: ManagedService): Promise<{ place: string; history: StepHistory | undefined } | undefined> {
    try {
      const { tasks } = this.#state.scheduler
      if (tasks === undefined)
        throw new WaiterError('Its platform runs no tasks.', { code: 'WTR_NO_TASKS', status: 400 })
      const place = await tasks.place(service.definition)
      // Each pod has files of its own, so it runs a line in `cmd` by itself.
      if (this.#stepOf(service)?.isOnEachHost && platformOfPlace(place) !== undefined)
        throw new WaiterError('Its instances run the line.', { code: 'WTR_NO_TASKS', status: 400 })
      // A refusal to read, such as a 403, says nothing about the version.
      const history = await tasks.readStepHistory?.(service.definition, place).catch(cause => {
        throw toRetryable(cause)
      })
      this.#unplaced.delete(service)
      return { place, history }
    } catch (cause) {
      this.#unplaced.set(service, cause instanceof WaiterError ? cause : toRetryable(cause))
      this.#state.touch(service)
      return undefined
    }
  }

  #describeRun(service: ManagedService, token: string, place: string): StepRun {
    const { core, effective } = service.definition
    const { key, isOnEachHost } = this.#stepOf(service)!
    const { release, image, 'run-as-user': user } = effective
    const latest = this.#tokens.findLive(token)!
    // A container cannot write beside its code.
    const keepsFiles = release !== undefined && image === undefined
    const earlier = this.#store
      .find(token)
      ?.runs.find(run => run.key === key && (run.state === 'succeeded' || run.isRepeated))
    return {
      key,
      serviceId: service.id,
      etag: tokenEtag(latest),
      secretsRevision: this.#secrets.revisionOf(service),
      version: effective.version,
      owner: latest.owner,
      user: latest['run-as-user'],
      isExclusive: isSingleInstance(core),
      task: this.#runs.nameTask(place),
      atMs: this.#state.clock.wallMs(),
      places: isOnEachHost ? [] : undefined,
      code: keepsFiles ? { token, owner: latest.owner, user, release } : undefined,
      // A repeated command may find the files of its earlier run, and write nothing.
      files: earlier?.code?.user === user ? earlier.files : undefined,
      isRepeated: earlier && true,
      directory: core['data-directory'] === true ? undefined : null,
      state: 'running',
    }
  }

  #ended(token: string, { serviceId, state, reason, task }: StepRun): void {
    const { log, services, clock } = this.#state
    const fields = { token, serviceId, host: task.place, state, reason }
    log[state === 'succeeded' ? 'info' : 'warn'](fields, 'a release step has ended')
    const service = state === 'succeeded' ? services.get(serviceId) : undefined
    if (service !== undefined) {
      const { needs } = service
      needs.expectsRequestUntilMs = Math.max(needs.expectsRequestUntilMs, clock.nowMs() + EXPECT_REQUEST_MS)
      // The time of the step must not make the start look slow.
      service.startWatch.startingSinceMs = clock.wallMs()
    }
    this.#recordChanged(token)
    this.tokenChanged(token)
  }

  #recordChanged(token: string): void {
    if (!this.#isReady) return
    this.#runs.mark(token)
    const bind = (record: StepRecord | undefined) =>
      this.#directories.bind(record, token, () => this.#tokens.findLive(token))
    if (bind(this.#store.find(token)) !== undefined) void this.#store.update(token, record => bind(record) ?? record)
    for (const service of this.#allOf(token)) this.#state.touch(service)
  }

  #allOf(token: string): readonly ManagedService[] {
    return [...this.#tokens.servicesOf(token), ...this.#tokens.pinned.of(token)]
  }

  /** Prefers the definition of the leader's service, which has its overrides. */
  #findServing(token: string): ServiceDefinition | undefined {
    const { services, options } = this.#state
    const serving = this.#tokens.findServing(token, options.services.oneUser)?.definition
    return serving && (services.get(serving.id)?.definition ?? serving)
  }

  /** A pinned service has a step only if its owner has asked for that. */
  #stepOf(service: ManagedService): ReleaseStep | undefined {
    const { core } = service.definition
    if (!this.#steps.has(service))
      this.#steps.set(service, pinnedVersionOf(core)?.runsReleaseStep === false ? undefined : releaseStepOf(core))
    return this.#steps.get(service)
  }
}

/** A step that has failed counts as a refusal, and one that cannot begin or be reached counts as trouble. */
function preparationOf(obstacle: StepObstacle, isStuck: boolean, nowMs: Millis): Preparation {
  const { cause, message, advice } = obstacle
  if (cause !== 'release-step-failed') return { obstacle, isTrouble: isStuck || cause === 'release-step-unreachable' }
  return { obstacle, refusal: { key: cause, message, details: { advice }, sinceMs: nowMs, obstacle } }
}

function toRetryable(cause: unknown): WaiterError {
  const message = cause instanceof WaiterError ? cause.message : String(cause)
  return new WaiterError(message, { code: 'WTR_START_FAILED', status: 503, retryable: true, cause })
}

function setMember(set: WeakSet<ManagedService>, service: ManagedService, isMember: boolean): void {
  if (isMember) set.add(service)
  else set.delete(service)
}
