import { randomUUID } from 'node:crypto'
import type { Clock } from '@waiter/base'
import type { OfferAnswer } from '../messages.ts'
import { type Amounts, contains, select, subtract, sum, toAmounts, toResources } from './amounts.ts'
import type { Faults } from './faults.ts'
import type { Framework } from './framework.ts'
import type { Machine } from './registry.ts'

const DEFAULT_REFUSE_SECS = 5

export interface Offer {
  readonly framework: Framework
  readonly machine: Machine
  /** Undefined for an inverse offer, which asks the framework to release a machine's resources. */
  readonly role: string | undefined
  readonly amounts: Amounts
}

/** Offers free resources to frameworks, and announces maintenance to them. */
export class Allocator {
  /** The outstanding offers, by id. */
  readonly offers: Map<string, Offer> = new Map()
  readonly #clock: Clock
  readonly #faults: Faults
  readonly #filters = new Set<Offer>()

  constructor(clock: Clock, faults: Faults) {
    this.#clock = clock
    this.#faults = faults
  }

  allocate(framework: Framework, machines: readonly Machine[]): void {
    if (framework.stream === undefined) return
    const connected = machines.filter(({ link }) => link === 'connected')
    const roles = framework.roles.filter(role => !framework.suppressedRoles.includes(role))
    const offers = roles.flatMap(role => connected.flatMap(machine => this.#offer(framework, machine, role)))
    if (offers.length > 0) framework.stream.send('OFFERS', { offers })
    const inverse_offers = connected.flatMap(machine => this.#askBack(framework, machine))
    if (inverse_offers.length > 0) framework.stream.send('INVERSE_OFFERS', { inverse_offers })
  }

  /** Removes the offers that a call accepts or declines, and returns those that were still outstanding. */
  take(answer: OfferAnswer): readonly Offer[] {
    return (answer.offer_ids ?? answer.inverse_offer_ids ?? []).flatMap(({ value }) => {
      const offer = this.offers.get(value)
      this.offers.delete(value)
      return offer ?? []
    })
  }

  /**
   * Withholds a declined offer's resources for `refuse_seconds`. They are offered earlier if more resources become free
   * on their machine.
   */
  refuse(offer: Offer, { filters }: OfferAnswer): void {
    this.#filters.add(offer)
    this.#clock.schedule((filters?.refuse_seconds ?? DEFAULT_REFUSE_SECS) * 1000, () => this.#filters.delete(offer))
  }

  clearFilters(where: (offer: Offer) => boolean): void {
    for (const filter of this.#filters) if (where(filter)) this.#filters.delete(filter)
  }

  rescind(where: (offer: Offer) => boolean): void {
    for (const [value, offer] of this.offers) {
      if (!where(offer)) continue
      this.offers.delete(value)
      if (offer.role !== undefined) offer.framework.stream?.send('RESCIND', { offer_id: { value } })
      else offer.framework.stream?.send('RESCIND_INVERSE_OFFER', { inverse_offer_id: { value } })
    }
  }

  #offer(framework: Framework, machine: Machine, role: string): object[] {
    const offered = [...this.offers.values()].filter(offer => offer.machine === machine).map(offer => offer.amounts)
    const used = machine.agent.running().map(task => toAmounts(task.info.resources))
    const free = select(subtract(machine.total, sum([...offered, ...used])), (_, owner) => [role, '*'].includes(owner))
    if (free.size === 0 || isCovered({ framework, machine, role, amounts: free }, this.#filters)) return []
    const cpus = select(free, name => name === 'cpus')
    const parts = this.#faults.happens('splitOffer') ? [cpus, subtract(free, cpus)] : [free]
    const address = { hostname: 'localhost', ip: '127.0.0.1', port: machine.agent.endpoint.port }
    return parts.map(amounts => ({
      ...this.#open({ framework, machine, role, amounts }),
      hostname: address.hostname,
      url: { scheme: 'http', address, path: '/slave(1)' },
      allocation_info: { role },
      resources: toResources(amounts, role),
    }))
  }

  #askBack(framework: Framework, machine: Machine): object[] {
    if (machine.unavailability === undefined) return []
    const offer = { framework, machine, role: undefined, amounts: new Map() }
    const hasTasks = machine.agent.running().some(task => task.frameworkId === framework.id)
    return hasTasks && !isCovered(offer, [...this.#filters, ...this.offers.values()]) ? [this.#open(offer)] : []
  }

  #open(offer: Offer): object {
    const value = randomUUID()
    this.offers.set(value, offer)
    const { agent, unavailability } = offer.machine
    return { id: { value }, framework_id: { value: offer.framework.id }, agent_id: { value: agent.id }, unavailability }
  }
}

function isCovered({ framework, machine, role, amounts }: Offer, others: Iterable<Offer>): boolean {
  return [...others].some(
    it => it.framework === framework && it.machine === machine && it.role === role && contains(it.amounts, amounts),
  )
}
