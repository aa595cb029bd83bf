import { BoundedMap, type LeaderWriter, type ServiceId } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'
import {
  findStatusPage,
  isHealthCheckUrlChosen,
  noteStatusPage,
  pinnedVersionOf,
  STORE_PREFIXES,
  type StatusPage,
  type StatusPageRecord,
} from '@waiter/services'
import type { StoreMirror } from '@waiter/store/port'
import type { NamedService } from '../services/service-references.ts'
import type { LeaderState, ServiceCommands } from '../state/leader-state.ts'
import type { StalenessTracker } from './staleness-tracker.ts'
import type { TokenKnowledge } from './token-knowledge.ts'

/**
 * The delay before storing whether an application serves the default health check page, so that the write does not slow
 * down the application's first request.
 */
const LEARN_DELAY_MS = 1_000
/**
 * The maximum number of services for which the leader remembers in memory whether they serve the default health check
 * page. This is separate from the records that are stored per token.
 */
const SHOWN_MAX = 1_000

/**
 * Detects whether an application serves the default health check page, and stores the result for each token. Later
 * starts use that result on any host and under any leader.
 */
export class StatusPages {
  readonly #state: LeaderState
  readonly #commands: ServiceCommands
  readonly #knowledge: TokenKnowledge
  readonly #mirror: StoreMirror<StatusPageRecord>
  readonly #writer: LeaderWriter
  /** For each service that passed a health check under this leader: whether the status was 2xx. */
  readonly #shown = new BoundedMap<ServiceId, boolean>(SHOWN_MAX)

  constructor(state: LeaderState, commands: ServiceCommands, knowledge: TokenKnowledge, tracker: StalenessTracker) {
    this.#state = state
    this.#commands = commands
    this.#knowledge = knowledge
    this.#mirror = state.openMirror({
      prefix: STORE_PREFIXES.statusPages,
      parse: text => JSON.parse(text) as StatusPageRecord,
      onChange: token => {
        for (const service of tracker.servicesOf(token)) commands.redefine(service.id)
      },
    })
    this.#writer = state.openWriter(STORE_PREFIXES.statusPages, 'token', this.#mirror)
  }

  /** Resolves when all stored records have been loaded. */
  get ready(): Promise<void> {
    return this.#mirror.ready
  }

  async run(): Promise<void> {
    await this.#mirror.run()
  }

  /**
   * Returns whether the service has yet to be probed for the default health check page, or is known to lack that page.
   * The result determines which HTTP responses count as healthy.
   */
  find(service: NamedService): StatusPage | undefined {
    const { id, definition, references } = service
    const shown = this.#shown.get(id)
    const pinned = pinnedVersionOf(definition.core)
    const tokens = pinned === undefined ? references.tokenNames : [pinned.token]
    // Whether the health check page exists is stored per token. So until the tokens of a running service are known,
    // keep the value in the definition that the scheduler listed.
    const isKnown = this.#mirror.isSynced && (tokens.length > 0 || references.isOnTheFly)
    if (shown === undefined && !isKnown) return definition.statusPage
    if (shown) return undefined
    const records = tokens.flatMap(token => this.#mirror.find(token) ?? [])
    if (shown === false) records.push(noteStatusPage(undefined, id, false))
    return findStatusPage({ serviceId: id, core: definition.core, config: this.#state.options.services, records })
  }

  /** Handles an update of an instance's record. */
  observe(service: NamedService, { state, healthCheckStatus: status }: InstanceRecord): void {
    if (state !== 'healthy' || status === null) return
    const isFound = status >= 200 && status < 300
    const shown = this.#shown.get(service.id)
    if (shown === true || shown === isFound) return
    if (isHealthCheckUrlChosen(service.definition.core, this.#state.options.services)) return
    this.#shown.set(service.id, isFound)
    this.#state.later(LEARN_DELAY_MS, () => {
      this.remember(service)
      this.#commands.redefine(service.id)
    })
  }

  /**
   * Stores, for each of the service's tokens, whether it serves the default health check page. Call it again when the
   * service gains tokens. No token refers to a pinned service, so a trial changes nothing for the token's own versions.
   */
  remember(service: NamedService): void {
    const isFound = this.#shown.get(service.id)
    if (isFound === undefined) return
    for (const token of service.references.tokenNames) {
      const known = this.#mirror.find(token)
      const isNews = JSON.stringify(noteStatusPage(known, service.id, isFound)) !== JSON.stringify(known)
      if (!isNews || !this.#knowledge.mayBeLive(token)) continue
      void this.#writer.update(token, text => {
        const stored = text === undefined ? undefined : (JSON.parse(text) as StatusPageRecord)
        return JSON.stringify(noteStatusPage(stored, service.id, isFound))
      })
    }
  }

  /** Removes the record of a deleted token, because a new token of that name may be another application. */
  prune(token: string): void {
    if (this.#mirror.find(token) !== undefined && !this.#knowledge.mayBeLive(token))
      void this.#writer.put(token, undefined)
  }

  pruneAll(): void {
    for (const [token] of [...this.#mirror.entries()]) this.prune(token)
  }
}
