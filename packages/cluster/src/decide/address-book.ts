import type { MemberAddress } from '@waiter/protocol'

/** The maximum number of addresses kept from control nodes' announcements. No real Raft group has this many members. */
const ANNOUNCED_MAX = 64

/**
 * The addresses of the control nodes. The store records them, but cannot be written without a leader, so members also
 * announce their addresses to each other. The newer of two addresses wins.
 *
 * Only this class decides which address is current. Other processes get its list: the launcher saves it
 * (`AddressFile`), and routers connect to its entries (`ControlDirectory`).
 */
export class AddressBook {
  readonly #announced = new Map<number, MemberAddress>()
  #recorded: ReadonlyMap<number, MemberAddress> = new Map()

  /**
   * Sets the members and addresses that the replicated store lists. Members that have dropped out of that list are
   * removed from this address book.
   */
  setRecorded(members: readonly MemberAddress[]): void {
    const before = this.#recorded
    this.#recorded = new Map(members.map(member => [member.id, member]))
    for (const id of before.keys()) if (!this.#recorded.has(id)) this.#announced.delete(id)
  }

  /** Records addresses that members report, their own or others'. @returns whether anything changed */
  learn(members: readonly MemberAddress[]): boolean {
    let isNews = false
    for (const member of members) {
      const known = this.get(member.id)
      if (member.grpc === '' || (known !== undefined && known.sinceMs >= member.sinceMs)) continue
      if (known === undefined && this.#announced.size >= ANNOUNCED_MAX) continue
      this.#announced.set(member.id, member)
      isNews = true
    }
    return isNews
  }

  get(id: number): MemberAddress | undefined {
    const announced = this.#announced.get(id)
    const recorded = this.#recorded.get(id)
    return announced !== undefined && announced.sinceMs > (recorded?.sinceMs ?? -1) ? announced : recorded
  }

  get all(): readonly MemberAddress[] {
    const ids = new Set([...this.#recorded.keys(), ...this.#announced.keys()])
    return [...ids].sort((a, b) => a - b).flatMap(id => this.get(id) ?? [])
  }
}

/**
 * Timestamps a member's new address later than its previous one, even if the clock was set back, because other nodes
 * keep the address with the newer timestamp.
 */
export function stampAddress(
  address: Omit<MemberAddress, 'sinceMs'>,
  known: readonly MemberAddress[],
  wallMs: number,
): MemberAddress {
  const before = known.find(({ id }) => id === address.id)?.sinceMs ?? 0
  return { ...address, sinceMs: Math.max(wallMs, before + 1) }
}
