import type { CancelTimer, Millis } from '@waiter/base'
import { hasStatus, unlessGone } from '../api/api-error.ts'
import { ListAndWatch } from '../api/list-and-watch.ts'
import { collectionPath, objectPath } from '../api/paths.ts'
import type { ApiContext } from '../context.ts'
import {
  decideName,
  type NameSpec,
  readService,
  renderService,
  type Service,
  type ServiceFacts,
} from './decide-name.ts'

export interface NamespaceNamesOptions extends ApiContext {
  readonly namespace: string
  readonly spec: NameSpec
  /** The names that tokens have in this namespace now. Call `review` when one is added or removed. */
  readonly wanted: ReadonlySet<string>
  /** Rejects if this node does not lead any more. */
  confirmTerm(): Promise<void>
}

interface Seen extends ServiceFacts {
  readonly seenAtMs: Millis
}

/**
 * Keeps the Services of one namespace in line with the tokens, one write at a time. It watches all Services there, so it
 * needs no polling to learn that somebody else's Service has released a name.
 */
export class NamespaceNames {
  readonly #options: NamespaceNamesOptions
  readonly #services = new Map<string, Seen>()
  readonly #nameOfUid = new Map<string, string>()
  readonly #due = new Set<string>()
  /** The names whose write has failed, in the order in which they are tried again. */
  readonly #failed = new Set<string>()
  /** The names that have been reported as taken. */
  readonly #taken = new Set<string>()
  #isListed = false
  #isWorking = false
  #isWatchReported = false
  #isWriteReported = false
  #cancelRetry: CancelTimer | undefined

  constructor(options: NamespaceNamesOptions) {
    this.#options = options
  }

  async run(): Promise<void> {
    const { namespace, signal } = this.#options
    const watch = new ListAndWatch<Service>({
      ...this.#options,
      path: collectionPath('services', namespace),
      labelSelector: '',
      onChange: service => this.#change(service),
      onDeleted: uid => this.#remove(uid),
      onListed: listedAtMs => this.#endListing(listedAtMs),
      onProblem: problem => this.#noteWatch(problem),
    })
    await watch.run(signal)
    this.#cancelRetry?.()
  }

  review(name: string): void {
    // The first list reviews all names.
    if (!this.#isListed) return
    this.#due.add(name)
    void this.#work()
  }

  #change(service: Service): void {
    const { name, uid } = service.metadata
    this.#nameOfUid.delete(this.#services.get(name)?.uid ?? '')
    this.#nameOfUid.set(uid, name)
    this.#services.set(name, { ...readService(service, this.#options.spec), seenAtMs: this.#options.clock.nowMs() })
    this.review(name)
  }

  #remove(uid: string): void {
    const name = this.#nameOfUid.get(uid)
    if (name === undefined) return
    this.#nameOfUid.delete(uid)
    this.#services.delete(name)
    this.review(name)
  }

  #endListing(listedAtMs: Millis): void {
    for (const { uid, seenAtMs } of this.#services.values()) if (seenAtMs < listedAtMs) this.#remove(uid)
    this.#isListed = true
    for (const name of [...this.#options.wanted, ...this.#services.keys()]) this.review(name)
  }

  /** Reports only missing rights. The watch of pods reports an outage. */
  #noteWatch(problem: Error | null): void {
    const { namespace, log } = this.#options
    if (problem === null) this.#isWatchReported = false
    if (!hasStatus(problem, 403) || this.#isWatchReported) return
    this.#isWatchReported = true
    log.warn(
      { err: problem, namespace },
      'tokens get no DNS names in this namespace; let Waiter list, watch, create, patch and delete Services there',
    )
  }

  async #work(): Promise<void> {
    if (this.#isWorking) return
    this.#isWorking = true
    for (const name of this.#due) {
      if (this.#options.signal.aborted) break
      this.#due.delete(name)
      const isRetry = this.#failed.delete(name)
      try {
        await this.#apply(name)
        if (isRetry) this.#retryNext()
      } catch (error) {
        this.#fail(name, error)
      }
    }
    if (this.#failed.size === 0) this.#isWriteReported = false
    this.#isWorking = false
  }

  /** Makes the one write that a name needs. The preconditions protect a Service that has changed since it was seen. */
  async #apply(name: string): Promise<void> {
    const { api, namespace, spec, wanted, confirmTerm, log } = this.#options
    const found = this.#services.get(name)
    const step = decideName(wanted.has(name), found)
    if (step !== 'taken') this.#taken.delete(name)
    const path = objectPath('services', { namespace, name })
    const preconditions = { uid: found?.uid, resourceVersion: found?.resourceVersion }
    if (step === 'delete' || step === 'retarget') await confirmTerm()
    if (step === 'create')
      await api.create(collectionPath('services', namespace), renderService({ namespace, name }, spec))
    else if (step === 'retarget')
      await api.patch(path, { metadata: preconditions, spec: { externalName: spec.target } })
    else if (step === 'delete') await unlessGone(api.delete(path, { preconditions }))
    else if (step === 'taken' && !this.#taken.has(name)) {
      this.#taken.add(name)
      log.warn({ namespace, name }, 'a token gets no DNS name, because a Service that Waiter has not created has it')
    }
  }

  #fail(name: string, error: unknown): void {
    const { namespace, clock, times, signal, log } = this.#options
    if (signal.aborted) return
    this.#failed.add(name)
    this.#cancelRetry ??= clock.schedule(times.nameRetryMs, () => {
      this.#cancelRetry = undefined
      this.#retryNext()
    })
    // A conflict means that the watch is about to deliver a change.
    if (hasStatus(error, 409) || this.#isWriteReported) return
    this.#isWriteReported = true
    log.warn({ err: error, namespace, name }, 'cannot write the Service for the DNS name of a token; retrying')
  }

  /** Tries one failed name, and the next only if that one succeeds. So a lasting refusal costs one call per pause. */
  #retryNext(): void {
    const [name] = this.#failed
    if (name !== undefined) this.review(name)
  }
}
