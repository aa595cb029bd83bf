import type { ServiceId } from '@waiter/base'
import type { LeaderLink } from '@waiter/protocol'
import type { ServiceStatus, StatusCursor } from '@waiter/status'

/** Limits the pages per update. If services change faster than they are read, the rest waits for the next update. */
const PAGES_MAX = 200
const START: StatusCursor = { epoch: '', revision: 0 }

/** Lists the tokens that have led to a service, or the token of a pinned one. */
export function tokensOf({ sources, pinned }: ServiceStatus): readonly string[] {
  return pinned === undefined ? sources.map(({ token }) => token) : [pinned.token]
}

/** A router's copy of the statuses of all services. */
export class StatusReplica {
  readonly #services = new Map<ServiceId, ServiceStatus>()
  readonly #idsByToken = new Map<string, Set<ServiceId>>()
  readonly #onChange: (service: ServiceStatus) => void
  #cursor = START
  /**
   * The services that were read before the leader restarted its feed of status changes. They are kept until the new
   * feed has been read completely, which shows whether they still exist.
   */
  #unconfirmed = new Set<ServiceId>()

  /** @param onChange gets the old and the new status of each service that changes */
  constructor(onChange: (service: ServiceStatus) => void) {
    this.#onChange = onChange
  }

  find(id: ServiceId): ServiceStatus | undefined {
    return this.#services.get(id)
  }

  servicesOf(token: string): readonly ServiceStatus[] {
    return [...(this.#idsByToken.get(token) ?? [])].map(id => this.#services.get(id)!)
  }

  async update(link: LeaderLink): Promise<void> {
    for (let page = 0; page < PAGES_MAX; page++) {
      const { epoch, revision, changed, removed, moreFollows } = await link.readStatus(this.#cursor)
      if (epoch !== this.#cursor.epoch) this.#unconfirmed = new Set(this.#services.keys())
      this.#cursor = { epoch, revision }
      for (const service of changed) this.#set(service)
      for (const id of removed) this.#remove(id)
      if (moreFollows) continue
      for (const id of this.#unconfirmed) this.#remove(id)
      break
    }
  }

  #set(service: ServiceStatus): void {
    this.#remove(service.id)
    this.#services.set(service.id, service)
    for (const token of tokensOf(service)) this.#idsByToken.getOrInsertComputed(token, () => new Set()).add(service.id)
    this.#onChange(service)
  }

  #remove(id: ServiceId): void {
    const service = this.#services.get(id)
    this.#unconfirmed.delete(id)
    if (service === undefined) return
    this.#services.delete(id)
    for (const token of tokensOf(service)) {
      const ids = this.#idsByToken.get(token)
      ids?.delete(id)
      if (ids?.size === 0) this.#idsByToken.delete(token)
    }
    this.#onChange(service)
  }
}
