import type { ServiceId } from '@waiter/base'
import type { ReferenceRow } from '@waiter/protocol'
import { type Descriptor, ReferenceHistory } from '@waiter/services'

/** How many sent references are remembered. Beyond that, all are forgotten and sent again on their next use. */
const REFERENCES_MAX = 20_000

/**
 * Tracks the references through which services are reached, and sends new ones to the leader. A reference is recorded
 * when its selection is created, so cached selections cost nothing.
 */
export class ReferenceRecorder {
  /** Also has the references of services that are gone. */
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

  /** The service and its records are gone. Its references are sent again if it returns. */
  forget(serviceId: ServiceId): void {
    this.#size -= this.#rowsByService.get(serviceId)?.size ?? 0
    this.#rowsByService.delete(serviceId)
  }

  /** What is new since the last call, or everything for a leader that may know nothing. */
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
