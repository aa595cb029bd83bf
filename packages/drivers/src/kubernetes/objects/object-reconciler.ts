import { alignPause, type Millis, type ServiceId, sleep, WaiterError, WorkQueue } from '@waiter/base'
import {
  isSingleInstance,
  type JsonObject,
  namespaceUser,
  type ObjectName,
  objectOfToken,
  placeOnPlatform,
  type StepRun,
  tokenUrls,
} from '@waiter/services'
import { clusterUrlOf } from '@waiter/services/cluster-names'
import {
  type DeclaredTag,
  findOwnUid,
  type ObjectRefusal,
  planObject,
  type TagProblems,
} from '@waiter/services/objects'
import type { TokenStanding } from '@waiter/status'
import {
  awaitsStart,
  awaitsStep,
  computeObjectStatus,
  findLatestRun,
  findStatusGapMs,
  hasRecovered,
  isOnItsWay,
  isRetryAsked,
  isWithdrawalOutdated,
  type KnownSteps,
  listObjectEvents,
  listTags,
  mayShowOutput,
  type ObjectStatus,
  readListedSteps,
  STATUS_GAP_MS,
} from '@waiter/status/objects'
import { ApiError, hasStatus } from '../api/api-error.ts'
import type { PolicyContext } from '../context.ts'
import { renderStepOutput } from '../output/render-output.ts'
import { findDenial } from '../spec/access.ts'
import { keepTags } from './keep-tags.ts'
import { fetchObject, isDefinitionIntact, type KnownObject, writeEvent, writeStatus } from './object-api.ts'
import { ObjectCache } from './object-cache.ts'
import type { ObjectTokens } from './object-tokens.ts'

const NEVER = Number.POSITIVE_INFINITY
const NEXT_ROUND = 0
const TOKENS_AT_ONCE = 8

export interface ObjectReconcilerOptions extends PolicyContext {
  readonly tokens: ObjectTokens
  readonly tunesObjects?: boolean | undefined
  readonly extraPodFields?: readonly string[] | undefined
  /** Returns the last output of these services' ended pods. */
  readOutput(serviceIds: readonly ServiceId[]): string
  /** Absent if Waiter may not list namespaces. */
  readonly isNamespaceGone?: ((namespace: string) => Promise<boolean>) | undefined
}

/** The reconciler's cached state of one token. A new leader starts without it. */
interface Memo {
  goneAtMs?: Millis | undefined
  statusAtMs?: Millis
  /** The write of the token whose version this leader has started. */
  startedEtag?: string
  /** The task of the release step that this leader has retried. */
  retriedTask?: string
  /** The output that was last written. An outdated definition drops that field, which must not cause further writes. */
  output?: string | undefined
}

/** Cancels a write of a token, because Kubernetes does not confirm the facts on which it was decided. */
class Unconfirmed extends Error {}

/**
 * Keeps the tokens in line with the objects of the listed namespaces, and writes each object's status. It acts on what
 * is, not on events, so it also catches up with what happened while no leader ran.
 */
export class ObjectReconciler {
  readonly #options: ObjectReconcilerOptions
  readonly #cache: ObjectCache
  readonly #queue: WorkQueue
  readonly #memos = new Map<string, Memo>()
  #warnedAtMs: Millis = Number.NEGATIVE_INFINITY

  constructor(options: ObjectReconcilerOptions) {
    const { tokens, times, clock, signal } = options
    this.#options = options
    this.#queue = new WorkQueue({
      work: async token => Math.max(times.upkeepMs, await this.#reconcile(token)),
      atOnce: TOKENS_AT_ONCE,
      retry: {
        firstMs: times.objectRetryMs,
        maxMs: times.objectRetryMs,
        onError: (error, token) => this.#warn(token, error),
      },
      clock,
      signal,
    })
    this.#cache = new ObjectCache({
      ...options,
      hasToken: token => findOwnUid(token, tokens.find(token), this.#context()) !== undefined,
      onChange: token => this.#queue.mark(token),
      onListed: namespace => {
        for (const token of [...this.#cache.tokensOf(namespace), ...tokens.listManaged(namespace)])
          this.#queue.mark(token)
      },
    })
  }

  async run(): Promise<void> {
    const { policy, tokens, clock, times, signal } = this.#options
    policy.onChange(() => this.#followPolicy())
    this.#followPolicy()
    while (!signal.aborted) {
      for (const token of tokens.takeChanged()) this.#queue.mark(token)
      this.#cache.admitIgnored()
      await sleep(clock, alignPause(clock, times.upkeepMs), signal)
    }
  }

  #followPolicy(): void {
    this.#cache.follow(this.#options.policy.get().objectNamespaces)
    // A changed rule may allow an object that was refused, or the reverse. A namespace may have been deleted.
    for (const token of [...this.#cache.tokens(), ...this.#options.tokens.listManaged()]) this.#queue.mark(token)
  }

  #context() {
    const { platform, policy } = this.#options
    return { platform, config: policy.get().servicesConfig }
  }

  /** @returns after how long the token must be reconciled again, even if nothing is reported */
  async #reconcile(token: string): Promise<number> {
    const { tokens, policy, extraPodFields, tunesObjects, log } = this.#options
    const object = this.#cache.find(token)
    const stored = tokens.find(token)
    const name = object ?? objectOfToken(token, stored)
    if (name === undefined) return this.#forget(token)
    if (!this.#cache.isListed(name.namespace)) return await this.#deleteIfOrphaned(token, name.namespace)
    const plan = planObject({
      ...this.#context(),
      token,
      object,
      stored,
      tunesObjects,
      members: tokens.listMembers(),
      findDenial: effective => findDenial(effective, { ...policy.get(), extraPodFields }),
    })
    if (plan.kind === 'delete') {
      const waitMs = object === undefined ? this.#findGraceMs(token) : 0
      if (waitMs > 0) return waitMs
      await tokens.delete({ token, uid: plan.uid }, () => this.#confirmGone(name, plan.uid))
      log.info({ token }, 'deleted the token of a deleted object')
      this.#forget(token)
      this.#queue.mark(token)
      return NEVER
    }
    if (object === undefined) return this.#forget(token)
    this.#memoOf(token).goneAtMs = undefined
    if (plan.kind === 'refuse') return await this.#report(object, plan)
    const refusal = plan.kind === 'write' ? await this.#write(object, plan.body) : undefined
    if (refusal !== undefined) return await this.#report(object, refusal)
    return await this.#report(object, undefined, await this.#keepTags(object, plan.tags))
  }

  /** Deletes the token of a deleted namespace, whose objects can no longer be listed. Previews would otherwise pile up. */
  async #deleteIfOrphaned(token: string, namespace: string): Promise<number> {
    const { tokens, policy, isNamespaceGone, times, log } = this.#options
    this.#forget(token)
    const uid = findOwnUid(token, tokens.find(token), this.#context())
    if (uid === undefined || !isNamespaceGone || policy.get().objectNamespaces.includes(namespace)) return NEVER
    if (!(await isNamespaceGone(namespace))) return times.listEveryMs
    // The namespace may be created again, but its objects then have other uids.
    await tokens.delete({ token, uid }, async () => undefined)
    log.info({ token }, 'deleted the token of a deleted namespace')
    return NEVER
  }

  /** Waits before a deletion, because discovery shows that the definition is being deleted slightly after its objects. */
  #findGraceMs(token: string): number {
    const { clock, times } = this.#options
    const memo = this.#memoOf(token)
    memo.goneAtMs ??= clock.nowMs()
    return memo.goneAtMs + times.objectGraceMs - clock.nowMs()
  }

  async #confirmGone(name: ObjectName, uid: string): Promise<void> {
    const { api } = this.#options
    // A reported deletion needs no list. When a namespace is deleted, Waiter loses its rights there at the same time.
    const present = this.#cache.wasDeleted(uid) ? undefined : await fetchObject(api, name)
    if (present !== undefined) this.#cache.learn(present)
    if (present?.uid === uid || !(await isDefinitionIntact(api))) throw new Unconfirmed()
    this.#confirmFollowed(name)
  }

  async #confirmPresent(object: KnownObject): Promise<void> {
    const present = await fetchObject(this.#options.api, object)
    this.#confirmFollowed(object)
    if (present?.uid === object.uid && present.specJson === object.specJson) return
    this.#cache.expectEvent(object.namespace)
    if (present !== undefined) this.#cache.learn(present)
    throw new Unconfirmed()
  }

  #confirmFollowed({ namespace }: ObjectName): void {
    if (this.#options.signal.aborted || !this.#cache.isListed(namespace)) throw new Unconfirmed()
  }

  async #write(object: KnownObject, body: JsonObject): Promise<ObjectRefusal | undefined> {
    const { tokens, log } = this.#options
    const { token, uid, generation } = object
    try {
      // The runs come first, because the leader may begin a step as soon as the token exists.
      await tokens.steps.recover(token, this.#listedRunsOf(object, isSingleInstance(body)))
      await tokens.write({ token, uid, body }, () => this.#confirmPresent(object))
      log.info({ token, generation }, 'wrote the token of an object')
      return undefined
    } catch (error) {
      if (!(error instanceof WaiterError) || error instanceof ApiError) throw error
      const { status, message, details } = error
      if (status >= 500) return { reason: 'WriteFailed', message: `The token cannot be stored now: ${message}` }
      if (details['taken-by'] !== undefined || status === 409) return { reason: 'NameTaken', message }
      return { reason: status === 400 ? 'InvalidSpec' : 'NotAllowed', message }
    }
  }

  async #keepTags(object: KnownObject, declared: readonly DeclaredTag[]): Promise<TagProblems> {
    const { tokens, clock } = this.#options
    const { token, uid } = object
    const record = tokens.find(token)
    if (record === undefined || findOwnUid(token, record, this.#context()) !== uid) throw new Unconfirmed()
    const wanted = { token, record, declared, config: this.#context().config, nowMs: Math.round(clock.wallMs()) }
    return await keepTags(tokens.tags, wanted, () => this.#confirmPresent(object))
  }

  /** Writes the status if it has changed, and its last write is long enough ago. */
  async #report(
    object: KnownObject,
    refusal: ObjectRefusal | undefined,
    tagProblems: TagProblems = new Map(),
  ): Promise<number> {
    const { tokens, clock, times } = this.#options
    const { token, generation, status: present } = object
    const hasToken = findOwnUid(token, tokens.find(token), this.#context()) === object.uid
    const standing = hasToken ? tokens.standingOf(token) : undefined
    if (standing === undefined && (hasToken || refusal === undefined)) return NEXT_ROUND
    const steps = standing && tokens.steps.find(standing)
    if (standing !== undefined && (await this.#advance(object, standing, steps!, refusal))) return NEXT_ROUND
    const memo = this.#memoOf(token)
    const served = standing && { standing, url: this.#urlsOf(standing)[0] }
    const output = object.showsOutput ? await this.#readOutput(standing) : undefined
    const shown = object.showsOutput ? (output !== memo.output && output) || present.output : undefined
    const shortNameHolder = tokens.findShortNameHolder(token)
    const status = computeObjectStatus({
      generation,
      present,
      refusal,
      served,
      steps,
      tags: standing && this.#listTags(standing, tagProblems),
      shortNameHolder,
      nowMs: clock.wallMs(),
    })
    const wanted = shown === undefined ? status : { ...status, output: shown }
    const gapMs = findStatusGapMs(present, wanted)
    if (gapMs !== undefined) {
      const waitMs = (memo.statusAtMs ?? Number.NEGATIVE_INFINITY) + gapMs - clock.nowMs()
      if (waitMs > 0) return waitMs
      memo.statusAtMs = clock.nowMs()
      await this.#writeStatus(object, wanted)
      memo.output = output
    }
    // No event tells that a host name or a quota has become free, or that the last member has been upgraded.
    const isSettled =
      wanted.conditions?.[0]?.status === 'True' && shortNameHolder === undefined && tagProblems.size === 0
    const outputMs = object.showsOutput ? STATUS_GAP_MS : NEVER
    return Math.min(isSettled ? NEVER : times.objectRetryMs, outputMs, (standing?.untilMs ?? NEVER) - clock.wallMs())
  }

  /** Does what the latest version needs next. @returns true if that has outdated `standing` or `steps` */
  async #advance(
    object: KnownObject,
    standing: TokenStanding,
    steps: KnownSteps,
    refusal: ObjectRefusal | undefined,
  ): Promise<boolean> {
    if (await this.#recoverSuccess(object, standing, steps)) return true
    if (refusal === undefined && (await this.#retry(object, standing, steps))) return true
    this.#startIfDue(standing, steps)
    return false
  }

  /**
   * Stores the success of the latest version's step if only the status has it. A restore can remove that run and leave
   * a token that needs no write. Other runs may have been dropped on purpose. @returns whether the run was lost
   */
  async #recoverSuccess(object: KnownObject, standing: TokenStanding, steps: KnownSteps): Promise<boolean> {
    const { tokens } = this.#options
    const run = this.#listedRunsOf(object, isSingleInstance(standing.record)).find(({ key }) => key === steps.key)
    if (run?.state !== 'succeeded' || !tokens.steps.isLost(object.token, run)) return false
    await tokens.steps.recover(object.token, [run])
    return true
  }

  #listedRunsOf({ status, namespace }: KnownObject, isExclusive: boolean): readonly StepRun[] {
    const [owner, place] = [namespaceUser(namespace), placeOnPlatform(this.#options.platform)]
    return readListedSteps(status.releaseSteps ?? [], { owner, place, isExclusive })
  }

  /** Gives the latest version another try if its pod or step has recovered, or the user asks. @returns whether it did */
  async #retry(object: KnownObject, standing: TokenStanding, steps: KnownSteps): Promise<boolean> {
    const { tokens, log } = this.#options
    const { token, generation, taskToRetry } = object
    const confirm = (): Promise<void> => this.#confirmPresent(object)
    if (hasRecovered(standing) || isWithdrawalOutdated(standing, steps)) {
      await tokens.retry(standing, confirm)
      log.info({ token, generation }, 'retrying a withdrawn version, because the cause has gone')
      return true
    }
    const memo = this.#memoOf(token)
    if (memo.retriedTask === taskToRetry || !isRetryAsked(standing, steps, taskToRetry)) return false
    const run = findLatestRun(standing, steps)!
    await tokens.retryStep(standing, run, confirm)
    memo.retriedTask = run.task.id
    log.info({ token, generation }, 'retrying a release step, because an annotation asks for it')
    return true
  }

  #startIfDue(standing: TokenStanding, steps: KnownSteps): void {
    const { tokens } = this.#options
    const { etag, service } = standing.latest
    const memo = this.#memoOf(standing.token)
    const isNew = memo.startedEtag !== etag
    // A service may go idle while it waits for the step of an earlier version.
    const isDue = awaitsStep(standing, steps)
      ? isNew || (service?.state ?? 'idle') === 'idle'
      : isNew && (awaitsStart(standing) || isOnItsWay(standing, steps))
    if (!isDue) return
    memo.startedEtag = etag
    tokens.start(standing)
  }

  async #readOutput(standing: TokenStanding | undefined): Promise<string> {
    if (standing === undefined) return ''
    const { steps } = this.#options.tokens
    const run = findLatestRun(standing, steps.find(standing))
    if (run?.state === 'failed' && mayShowOutput(standing, run))
      return renderStepOutput(run.version, await steps.readOutput(run))
    return this.#options.readOutput(standing.versions.flatMap(({ serviceId }) => serviceId ?? []))
  }

  async #writeStatus(object: KnownObject, status: ObjectStatus): Promise<void> {
    const { api, clock, log } = this.#options
    const written = await writeStatus(api, object, status)
    this.#cache.learn(written)
    // The status has the same words, so a lost Event is not worth a retry.
    for (const event of listObjectEvents(object.status, status))
      await writeEvent(api, written, event, clock.wallMs()).catch(error =>
        log.debug({ err: error, token: object.token }, 'cannot record an Event'),
      )
  }

  #listTags(standing: TokenStanding, problems: TagProblems): ObjectStatus['tags'] {
    const { tokens } = this.#options
    const { token } = standing
    // A change of tags keeps the etag, so the record in `standing` may lack it.
    const record = tokens.find(token) ?? standing.record
    if (record['version-tags'] === undefined && problems.size === 0) return []
    const present = { token, record, rollout: tokens.tags.findRollout(token), config: this.#context().config }
    const isTaken = (host: string): boolean => tokens.tags.findHostHolder(host) !== undefined
    return listTags(present, problems, { tokenUrls: this.#urlsOf(standing), isTaken })
  }

  #urlsOf({ token, record }: TokenStanding): readonly [string, ...string[]] {
    const inCluster = clusterUrlOf(token, record.owner, this.#options.policy.get().servicesConfig)
    return tokenUrls(token, record, record['https-redirect'] ? 'https://waiter' : 'http://waiter', inCluster)
  }

  #memoOf(token: string): Memo {
    return this.#memos.getOrInsertComputed(token, () => ({}))
  }

  #forget(token: string): number {
    this.#memos.delete(token)
    return NEVER
  }

  /** Logs one failure for each round of retries, because an outage fails all objects alike. */
  #warn(token: string, error: unknown): void {
    const { clock, times, log } = this.#options
    // After a conflict, the watch brings the newer object, which is then reconciled at once.
    const isOutdated = error instanceof Unconfirmed || hasStatus(error, 409) || hasStatus(error, 404)
    if (isOutdated || clock.nowMs() < this.#warnedAtMs + times.objectRetryMs) return
    this.#warnedAtMs = clock.nowMs()
    log.warn({ err: error, token }, 'cannot reconcile an object; retrying')
  }
}
