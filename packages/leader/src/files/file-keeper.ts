import { randomUUID } from 'node:crypto'
import { keepsByItself, planAmendment, type TemporaryFilesRecord, temporaryFilesKeyOf } from '@waiter/applications'
import { BoundedMap, type Millis, updateRecord, type WorkQueue } from '@waiter/base'
import {
  dataKeyOf,
  isSingleInstance,
  mergeDefaults,
  parseDataRecord,
  STORE_PREFIXES,
  type TokenRecord,
  tokenEtag,
} from '@waiter/services'
import { findStore } from '@waiter/services/data'
import type { StoreMirror } from '@waiter/store/port'
import { hasInstances } from '../locks/lock-members.ts'
import type { ManagedService } from '../services/managed-service.ts'
import type { StartGate, StartLimit } from '../services/start-gate.ts'
import { isEnded } from '../services/tracked-instance.ts'
import type { LeaderState } from '../state/leader-state.ts'
import type { ServiceVersions } from '../versions/service-versions.ts'

const PREFIX = STORE_PREFIXES.temporaryFiles
const HOST_ID = 'fleet/host-id'
const TOKENS_AT_ONCE = 4
const TOKENS_MAX = 10_000
const RETRY = { firstMs: 500, maxMs: 60_000 } as const
/** How long a start waits for a look: while another version serves, and while requests wait. A later result still counts. */
const LOOK_MS_MAX = { beside: 20_000, awaited: 3_000 }
/** For so long after an instance has ended, its host may still be looking at its files. */
const ENDED_MS = 3_000
/** After an amendment, routers need a moment to move their requests to the amended version. */
const AMENDED_MS = 2_000
const LOOKING = 'The hosts look for data that the application has written.'

type Tokens = Pick<ServiceVersions, 'findLive' | 'findRollout' | 'findServing' | 'servicesOf'>

/** A start that waits until the hosts have looked, and the token has been amended if need be. */
interface Hold {
  readonly from: number
  readonly hosts: readonly string[]
  untilMs: Millis
  state: 'due' | 'asked' | 'amended' | 'over'
}

/**
 * Gives the hosts the last word on the files of tokens with `auto-keep`. It has them look before an instance starts beside
 * or after another one, and writes what they find into the token. `planAmendment` decides.
 */
export class FileKeeper implements StartGate {
  readonly rule = 'lock'
  readonly #state: LeaderState
  readonly #tokens: Tokens
  readonly #notes: StoreMirror<TemporaryFilesRecord>
  readonly #queue: WorkQueue
  /** Reviews the services whose hold has ended. */
  readonly #due: WorkQueue<ManagedService>
  readonly #askedAtMs = new BoundedMap<string, Millis>(TOKENS_MAX)
  readonly #toAsk = new Set<string>()
  readonly #holds = new WeakMap<ManagedService, Hold>()
  /** For each token, the services that have served lately, with their hosts. */
  readonly #served = new BoundedMap<string, Map<ManagedService, { hosts: readonly string[]; endedMs?: Millis }>>(
    TOKENS_MAX,
  )

  constructor(state: LeaderState, tokens: Tokens) {
    this.#state = state
    this.#tokens = tokens
    const onError = (err: unknown, token: string): void =>
      state.log.warn({ err, token }, 'could not keep the files of a token; retrying')
    const [work, retry] = [(token: string) => this.#settle(token), { ...RETRY, onError }]
    this.#queue = state.openQueue({ work, atOnce: TOKENS_AT_ONCE, retry, isPaused: true })
    this.#due = state.openQueue({ work: (service: ManagedService) => state.touch(service), atOnce: TOKENS_AT_ONCE })
    this.#notes = state.openMirror<TemporaryFilesRecord>({
      prefix: PREFIX,
      parse: text => JSON.parse(text),
      onChange: (_, __, after) => (after?.places ?? after?.look) && this.#queue.mark(after!.token),
    })
  }

  /** @param known resolves when all tokens and services are known */
  async run(known: Promise<unknown>): Promise<void> {
    void Promise.all([known, this.#notes.ready]).then(() => this.#queue.start())
    await this.#notes.run()
  }

  tokenChanged(token: string): void {
    const [served, release] = [this.#served.get(token), this.#tokens.findLive(token)?.release]
    if (served === undefined) return
    // A rollback may lead to a version that still runs, and so needs no start.
    const releases = new Set([...served.keys()].map(({ definition }) => definition.core.release))
    if (releases.size > 1 && releases.has(release)) this.#toAsk.add(token)
    this.#queue.mark(token)
  }

  /** Notes where a service has served, and has its token checked when that changes. */
  review(service: ManagedService): void {
    const token = this.#tokenOf(service)
    if (token === undefined) return
    const served = this.#served.get(token) ?? new Map()
    const [before, hosts] = [served.get(service), this.#listHosts(service, true)]
    // The version before it may have written until now.
    if (before === undefined && hosts.length > 0 && served.size > 0) this.#toAsk.add(token)
    if (hosts.length > 0 && (String(before?.hosts) !== String(hosts) || before.endedMs !== undefined))
      this.#served.setNewest(token, served.set(service, { hosts }))
    else if (before === undefined || before.endedMs !== undefined || hasInstances(service)) return
    this.#queue.mark(token)
  }

  /** Has the token of a deleted service checked, because a host does not report the same files a second time. */
  forget(service: ManagedService): void {
    const token = this.#tokenOf(service)
    if (token !== undefined) this.#queue.mark(token)
  }

  prepare(service: ManagedService, from: number, to: number): void {
    const token = to > from && from <= 1 && service.obstacles.lockWait === null ? this.#tokenOf(service) : undefined
    if (token === undefined) return void this.#holds.delete(service)
    const [known, nowMs] = [this.#holds.get(service), this.#state.clock.nowMs()]
    if (known?.from === from) {
      if (known.state !== 'over' && nowMs < known.untilMs) this.#due.markAfter(service, known.untilMs - nowMs)
      return
    }
    const { hosts, isServing } = this.#findWitnesses(token)
    const isLimited = from === 1 && isSingleInstance(this.#tokens.findLive(token)!)
    if (isLimited || (hosts.length === 0 && this.#plan(token) === undefined)) return void this.#holds.delete(service)
    const waitMs = from === 0 && isServing && service.loads.waiting === 0 ? LOOK_MS_MAX.beside : LOOK_MS_MAX.awaited
    this.#holds.set(service, { from, hosts, state: 'due', untilMs: nowMs + waitMs })
    this.#queue.mark(token)
    this.#due.markAfter(service, waitMs)
  }

  findLimit(service: ManagedService, from: number, to: number): StartLimit | undefined {
    const hold = this.#holds.get(service)
    if (hold !== undefined && hold.state !== 'over' && this.#state.clock.nowMs() < hold.untilMs)
      return { atMost: from, reason: LOOKING }
    const store = to > 1 ? this.#findStore(service) : undefined
    return store === undefined
      ? undefined
      : { atMost: 1, reason: `Two instances could damage ${store}. If they cannot, set single-instance: false.` }
  }

  async #settle(token: string): Promise<Millis | undefined> {
    const record = this.#tokens.findLive(token)
    const isAskDue = this.#toAsk.delete(token)
    if (record === undefined || !keepsByItself(record)) return void this.#served.delete(token)
    const { hosts } = this.#findWitnesses(token)
    const held = [...this.#tokens.servicesOf(token)].flatMap(service => {
      const hold = this.#holds.get(service)
      return hold?.state === 'due' || hold?.state === 'asked' ? { service, hold } : []
    })
    if (isAskDue || held.some(({ hold }) => hold.state === 'due' && hold.hosts.length > 0))
      await this.#ask(token, record)
    const answers = this.#findNotes(token, record)?.look?.instances ?? {}
    for (const { hold } of held) hold.state = 'asked'
    const nowMs = this.#state.clock.nowMs()
    const awaited = held.filter(({ hold }) => nowMs < hold.untilMs && hold.hosts.some(host => !(host in answers)))
    if (awaited.length > 0) return Math.min(...awaited.map(({ hold }) => hold.untilMs)) - nowMs
    // Whether one host alone has data shows only when all have looked.
    if (held.length === 0 && hosts.length > 1 && this.#plan(token)?.paths.length && this.#mustAsk(token)) {
      await this.#ask(token, record)
      return LOOK_MS_MAX.awaited
    }
    const askedMs = nowMs - (this.#askedAtMs.get(token) ?? Number.NEGATIVE_INFINITY)
    if (held.length === 0 && askedMs < LOOK_MS_MAX.awaited && hosts.some(host => !(host in answers)))
      return LOOK_MS_MAX.awaited - askedMs
    // A look that has found no data says nothing about data that a host reports later.
    if (!this.#plan(token)?.paths.length) this.#askedAtMs.delete(token)
    const isAmended = await this.#amend(token)
    for (const { service, hold } of held) {
      Object.assign(hold, isAmended ? { state: 'amended', untilMs: nowMs + AMENDED_MS } : { state: 'over' })
      this.#due.mark(service)
    }
    return undefined
  }

  #mustAsk(token: string): boolean {
    return (
      this.#state.clock.nowMs() - (this.#askedAtMs.get(token) ?? Number.NEGATIVE_INFINITY) > 2 * LOOK_MS_MAX.awaited
    )
  }

  #ask(token: string, record: TokenRecord): Promise<void> {
    this.#askedAtMs.setNewest(token, this.#state.clock.nowMs())
    return this.#updateNotes(token, record, { look: { id: randomUUID(), instances: {} } })
  }

  /** @returns true if the token has got another version */
  async #amend(token: string): Promise<boolean> {
    const { options, log, signal } = this.#state
    const dataHost = await this.#readDataHost(token)
    const record = this.#tokens.findLive(token)
    const planned = this.#plan(token, record, dataHost)
    // Clusters that share their tokens do not see each other's files.
    if (record === undefined || planned === undefined || (await options.store.describeShared?.())) return false
    const { paths, chosen } = planned
    if (paths.length > 0) await this.#updateNotes(token, record, { chosen })
    const update = (text: string | undefined): string | undefined => {
      const stored = text === undefined ? undefined : (JSON.parse(text) as TokenRecord)
      if (signal.aborted || stored === undefined || tokenEtag(stored) !== tokenEtag(record)) return text
      return JSON.stringify(this.#plan(token, stored, dataHost)?.token ?? stored)
    }
    const key = STORE_PREFIXES.tokens + token
    const { isWritten } = await updateRecord({ store: options.store, key, update, busy: 'give-up' })
    if (isWritten) log.info({ token, paths, store: findStore(planned.token) }, 'a host has found data of a token')
    return tokenEtag(planned.token) !== tokenEtag(record)
  }

  async #readDataHost(token: string): Promise<string | undefined> {
    const record = this.#tokens.findLive(token)
    if (record === undefined || this.#findNotes(token, record)?.places === undefined) return undefined
    const entry = await this.#state.options.store.get(dataKeyOf({ token, owner: record.owner }))
    const data = entry && parseDataRecord(entry.value)
    return data?.state === 'created' ? data.host : undefined
  }

  #plan(token: string, record = this.#tokens.findLive(token), dataHost?: string): ReturnType<typeof planAmendment> {
    const { clock, options } = this.#state
    const notes = record && this.#findNotes(token, record)
    if (record === undefined || notes?.places === undefined) return undefined
    // A profile that asks for several instances is the owner's choice, and no key of the token can overrule it.
    if (record['min-instances'] === undefined && mergeDefaults(record, options.services)['min-instances']! > 1)
      return undefined
    // A data directory on a host that does not answer would stop the service.
    const silent = this.#state.scheduler.findSilentHosts?.(() => false) ?? []
    if (notes.places.some(({ host }) => silent.some(({ hostId }) => hostId === host))) return undefined
    // An amendment would try a withdrawn version again.
    const rollout = this.#tokens.findRollout(token)
    if (rollout?.withdrawn.some(({ key }) => key === rollout.latest.key)) return undefined
    const latestId = this.#tokens.findServing(token, notes.user)?.definition.id
    const latest = latestId === undefined ? undefined : this.#state.services.get(latestId)
    const hasSeveralHosts = latest?.staying().some(({ reported }) => HOST_ID in reported.extra)
    const isGrowing = latest !== undefined && this.#holds.get(latest)?.from === 1
    return planAmendment({
      token: record,
      notes,
      instances: latest === undefined ? [] : this.#listHosts(latest, false),
      dataHost,
      grows: isGrowing ? (hasSeveralHosts ? 'anywhere' : 'here') : undefined,
      nowMs: Math.round(clock.wallMs()),
    })
  }

  /** Lists the hosts on which the token's instances serve, or have served until a moment ago. */
  #findWitnesses(token: string): { readonly hosts: readonly string[]; readonly isServing: boolean } {
    const [served = new Map(), nowMs] = [this.#served.get(token), this.#state.clock.nowMs()]
    for (const [service, seen] of served) {
      if (!hasInstances(service) || !this.#state.services.has(service.id)) seen.endedMs ??= nowMs
      if (nowMs - (seen.endedMs ?? nowMs) > ENDED_MS) served.delete(service)
    }
    if (served.size === 0) this.#served.delete(token)
    const hosts = [...new Set([...served.values()].flatMap(seen => seen.hosts))]
    return { hosts, isServing: [...served.keys()].some(service => service.healthyCount > 0) }
  }

  /** Returns the token of a service, if that keeps files by itself. */
  #tokenOf({ definition, references }: ManagedService): string | undefined {
    if (definition.core.release === undefined || references.tokenNames.length !== 1) return undefined
    const [token] = references.tokenNames
    const record = this.#tokens.findLive(token!)
    return record !== undefined && keepsByItself(record) ? token : undefined
  }

  #findStore(service: ManagedService): string | undefined {
    const token = this.#tokenOf(service)
    return token === undefined ? undefined : findStore(this.#tokens.findLive(token)!)
  }

  #findNotes(token: string, record: TokenRecord): TemporaryFilesRecord | undefined {
    return this.#notes.find(temporaryFilesKeyOf(this.#tenantOf(token, record)).slice(PREFIX.length))
  }

  async #updateNotes(token: string, record: TokenRecord, change: Partial<TemporaryFilesRecord>): Promise<void> {
    const tenant = this.#tenantOf(token, record)
    const key = temporaryFilesKeyOf(tenant)
    await updateRecord({
      store: this.#state.options.store,
      key,
      update: text => JSON.stringify({ ...(text === undefined ? tenant : JSON.parse(text)), ...change }),
      busy: 'give-up',
      onWritten: (text, version) => this.#notes.learn(key.slice(PREFIX.length), text, version),
    })
  }

  #tenantOf(token: string, record: TokenRecord): { readonly token: string; readonly user: string } {
    return { token, user: record['run-as-user'] ?? this.#state.options.services.oneUser ?? '*' }
  }

  /** Lists the host of each instance of a service that has not ended. The records of a sole host do not name it. */
  #listHosts(service: ManagedService, haveServed: boolean): readonly string[] {
    return [...service.instances.values()].flatMap(instance => {
      const { extra, healthyAtMs, hostContact } = instance.reported
      const counts = !isEnded(instance) && hostContact === undefined && (healthyAtMs !== null || !haveServed)
      return counts ? String(extra[HOST_ID] ?? this.#state.options.host?.hostId) : []
    })
  }
}
