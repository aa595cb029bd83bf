import type { ServiceId } from '@waiter/base'
import type { ReferenceRow } from '@waiter/protocol'
import { type Descriptor, ReferenceHistory } from '@waiter/services'

/** The limit on cached references. When it is reached, the cache is cleared, and they are resent on their next use. */
const REFERENCES_MAX = 20_000

/**
 * Tracks the token references through which requests reach services, and sends new ones to the leader. A reference is
 * recorded when a service lookup is first made, so requests that hit the lookup cache do no extra work.
 */
export class ReferenceRecorder {
  /** The history of references, including those of deleted services. */
  readonly history: ReferenceHistory = new ReferenceHistory()
  readonly #rowsByService = new Map<ServiceId, Map<string, ReferenceRow>>()
  #size = 0
  #news: ReferenceRow[] = []
  /** Called when there are new references to collect. */
  onNews: () => void = () => undefined

  note({ serviceId, reference }: Pick<Descriptor, 'serviceId' | 'reference'>): void {
    const key = reference.map(({ token, version }) => `${token}\n${version}`).join('\n\n')
    if (this.#rowsByService.get(serviceId)?.has(key)) return
    if (this.#size >= REFERENCES_MAX) this.#clear()
    const rows = this.#rowsByService.get(serviceId) ?? new Map<string, ReferenceRow>()
    const row = { serviceId, sourceTokens: reference }
    this.#rowsByService.set(serviceId, rows.set(key, row))
    this.#size += 1
    this.history.add(serviceId, [reference])
    this.#news.push(row)
    this.onNews()
  }

  /** Drops the references of a deleted service, so that they are sent again if it is recreated. */
  forget(serviceId: ServiceId): void {
    this.#size -= this.#rowsByService.get(serviceId)?.size ?? 0
    this.#rowsByService.delete(serviceId)
  }

  /** Returns the references that are new since the last call, or all of them for a new leader. */
  collect(all: boolean): readonly ReferenceRow[] {
    const news = this.#news
    this.#news = []
    if (!all) return news
    return [...this.#rowsByService.values()].flatMap(rows => [...rows.values()])
  }

  #clear(): void {
    this.#rowsByService.clear()
    this.#size = 0
    this.#news = []
  }
}
