import type { Prng } from '@waiter/base'
import type { ToBeat } from './beat.ts'
import { sample, shuffled } from './chance.ts'
import type { Address, Claim, Member, MemberId } from './member.ts'
import type { Membership, MembershipContext } from './membership.ts'
import type { Packet, PacketBody } from './message.ts'

interface Probe {
  readonly target: Member
  readonly sequence: number
  readonly timeoutAtMs: number
  readonly endAtMs: number
  hasAskedOthers: boolean
  relays: number
  nacksWanted: number
}

interface Relay {
  readonly requester: Address
  readonly sequence: number
  readonly nackAtMs: number
  readonly endAtMs: number
  hasNacked: boolean
}

/**
 * The maximum number of probes that this member runs at once on behalf of others. Further requests are ignored, which
 * is tolerable because the requester also asks two other members.
 */
const RELAYS_MAX = 64
/**
 * A member that probes on behalf of another sends it a nack (no answer yet) after this fraction of the probe timeout,
 * so that the nack arrives before the requester's deadline.
 */
const NACK_SHARE = 0.8

/**
 * Sends a packet and fills its remaining space with membership updates. The update `first` is always included; it tells
 * a suspected recipient that it is suspected (Lifeguard's buddy system).
 */
export type SendPacket = (to: Address, packet: PacketBody, first?: Claim) => void

export interface ProberOptions {
  readonly random: Prng
  readonly toBeat: ToBeat
  readonly send: SendPacket
  readonly sync: (to: Address) => void
  readonly nowMs: number
}

/** P1–P6: the failure detector. It probes one member in each period. */
export class Prober {
  readonly #context: MembershipContext
  readonly #membership: Membership
  readonly #options: ProberOptions
  #round: MemberId[] = []
  #probe: Probe | undefined
  readonly #relays = new Map<number, Relay>()
  #sequence = 0
  #nextAtMs: number
  failures = 0

  constructor(context: MembershipContext, membership: Membership, options: ProberOptions) {
    this.#context = context
    this.#membership = membership
    this.#options = options
    this.#nextAtMs = options.nowMs + options.random.next() * context.settings.probeIntervalMs
  }

  get nextAtMs(): number {
    let at = this.#nextAtMs
    if (this.#probe !== undefined) {
      at = Math.min(this.#probe.hasAskedOthers ? this.#probe.endAtMs : this.#probe.timeoutAtMs, at)
    }
    for (const relay of this.#relays.values()) at = Math.min(at, relay.hasNacked ? relay.endAtMs : relay.nackAtMs)
    return at
  }

  tick(nowMs: number): void {
    this.#tickRelays(nowMs)
    const probe = this.#probe
    if (probe !== undefined && nowMs >= probe.timeoutAtMs && !probe.hasAskedOthers) this.#askOthers(probe)
    if (probe !== undefined && nowMs >= probe.endAtMs) this.#fail(probe, nowMs)
    if (nowMs >= this.#nextAtMs) this.#start(nowMs)
  }

  /** H3: abandons the current probe, because this process was paused and may have missed the ack. */
  abandon(nowMs: number): void {
    this.#probe = undefined
    this.#relays.clear()
    this.#nextAtMs = nowMs + this.#context.settings.probeIntervalMs
  }

  onAck(sequence: number, nowMs: number): void {
    if (this.#probe?.sequence === sequence) {
      this.#probe = undefined
      this.#context.health.improve()
      // P7: only an answered probe may end its period early.
      this.#nextAtMs = this.#options.toBeat(this.#nextAtMs, nowMs)
      return
    }
    const relay = this.#relays.get(sequence)
    if (relay === undefined) return
    this.#relays.delete(sequence)
    this.#options.send(relay.requester, { kind: 'ack', sequence: relay.sequence, view: this.#membership.viewHash() })
  }

  /**
   * P4: handles a nack: a member that probed the target on our behalf reports that it got no response either. Receiving
   * the nack shows that this process's own network works.
   */
  onNack(sequence: number): void {
    if (this.#probe?.sequence === sequence) this.#probe.nacksWanted = Math.max(0, this.#probe.nacksWanted - 1)
  }

  /** P2: handles a ping-req by probing the target on behalf of the requester. */
  onRequest(request: Extract<Packet, { kind: 'pingReq' }>, requester: Address, nowMs: number): void {
    if (this.#relays.size >= RELAYS_MAX) return
    const sequence = this.#nextSequence()
    const timeoutMs = this.#context.settings.probeTimeoutMs
    this.#relays.set(sequence, {
      requester,
      sequence: request.sequence,
      nackAtMs: nowMs + timeoutMs * NACK_SHARE,
      endAtMs: nowMs + timeoutMs * this.#context.settings.awarenessMax,
      hasNacked: false,
    })
    this.#options.send(request.address, { kind: 'ping', sequence, to: request.to, view: this.#membership.viewHash() })
  }

  #start(nowMs: number): void {
    const { settings, health } = this.#context
    const factor = health.score + 1
    this.#nextAtMs = nowMs + settings.probeIntervalMs * factor
    if (this.#probe !== undefined || this.#membership.hasLeft) return
    const target = this.#nextTarget()
    if (target === undefined) {
      this.#nextAtMs = this.#options.toBeat(this.#nextAtMs, nowMs)
      return
    }
    const sequence = this.#nextSequence()
    this.#probe = {
      target,
      sequence,
      timeoutAtMs: nowMs + settings.probeTimeoutMs * factor,
      endAtMs: nowMs + settings.probeIntervalMs * factor,
      hasAskedOthers: false,
      relays: 0,
      nacksWanted: 0,
    }
    // P6 (Lifeguard's buddy system): a ping to a suspect always carries the suspicion, so that the suspect can refute
    // it.
    const first = target.state === 'suspect' ? this.#membership.claimOf(target) : undefined
    this.#options.send(
      target.address,
      { kind: 'ping', sequence, to: target.id, view: this.#membership.viewHash() },
      first,
    )
  }

  /** P1: probes members in random order, each once per cycle. */
  #nextTarget(): Member | undefined {
    for (let tries = 0; tries < 2; tries++) {
      for (let id = this.#round.pop(); id !== undefined; id = this.#round.pop()) {
        const member = this.#membership.table.get(id)
        if (member?.state === 'alive' || member?.state === 'suspect') return member
      }
      this.#round = shuffled(
        this.#membership.table.present().map(({ id }) => id),
        this.#options.random,
      )
    }
    return undefined
  }

  /**
   * P2, P3: after a direct ping got no answer, asks other members to ping the target, and also pings it over TCP in
   * case only UDP packets are being lost.
   */
  #askOthers(probe: Probe): void {
    const { settings, rules, emit, self } = this.#context
    probe.hasAskedOthers = true
    if (!rules.asksOthers()) return
    const { target, sequence } = probe
    const others = this.#membership.table.present().filter(({ id, state }) => id !== target.id && state === 'alive')
    const relays = sample(others, settings.indirectProbes, this.#options.random)
    probe.relays = relays.length
    probe.nacksWanted = relays.length
    for (const relay of relays) {
      this.#options.send(relay.address, { kind: 'pingReq', sequence, to: target.id, address: target.address })
    }
    emit({ kind: 'stream', to: target.address, message: { kind: 'ping', from: self.id, to: target.id, sequence } })
  }

  #fail(probe: Probe, nowMs: number): void {
    this.#probe = undefined
    this.failures++
    // H1: if the members asked to probe on our behalf sent neither an ack nor a nack, this process's own network may be
    // at fault. Each missing nack therefore worsens its health score.
    this.#context.health.worsen(probe.relays === 0 ? 1 : probe.nacksWanted)
    const member = this.#membership.table.get(probe.target.id)
    if (member?.incarnation !== probe.target.incarnation) return
    this.#membership.suspect(member, nowMs)
    // P6: UDP does not seem to reach the suspect, so tell it of the suspicion by a full state exchange over a stream.
    this.#options.sync(member.address)
  }

  #tickRelays(nowMs: number): void {
    for (const [sequence, relay] of this.#relays) {
      if (nowMs >= relay.endAtMs) this.#relays.delete(sequence)
      else if (nowMs >= relay.nackAtMs && !relay.hasNacked) {
        relay.hasNacked = true
        this.#options.send(relay.requester, { kind: 'nack', sequence: relay.sequence })
      }
    }
  }

  #nextSequence(): number {
    this.#sequence = (this.#sequence % 0x7fff_ffff) + 1
    return this.#sequence
  }
}
