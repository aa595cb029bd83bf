import type { ManagedService } from './managed-service.ts'

/** The services of each token, oldest first. Most tokens have one, which is kept without a set to save memory. */
export class ServicesByToken {
  readonly #services = new Map<string, ManagedService | Set<ManagedService>>()

  of(token: string): Iterable<ManagedService> {
    const known = this.#services.get(token)
    if (known === undefined) return []
    return known instanceof Set ? known : [known]
  }

  add(token: string, service: ManagedService): void {
    const known = this.#services.get(token)
    if (known instanceof Set) known.add(service)
    else if (known !== service) this.#services.set(token, known === undefined ? service : new Set([known, service]))
  }

  delete(token: string, service: ManagedService): void {
    const known = this.#services.get(token)
    const isLast = known instanceof Set ? known.delete(service) && known.size === 0 : known === service
    if (isLast) this.#services.delete(token)
  }
}
