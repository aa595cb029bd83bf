import { randomUUID } from 'node:crypto'
import type { CancelTimer, Clock } from '@waiter/base'
import type { Call, OfferAnswer } from '../messages.ts'
import { TimerGroup } from '../timer-group.ts'
import { Allocator } from './allocator.ts'
import { subtract, sum, toAmounts } from './amounts.ts'
import type { Faults } from './faults.ts'
import { type EventStream, Framework } from './framework.ts'
import type { Machine } from './registry.ts'
import { TaskTable } from './task-table.ts'
import { findFrameworkError, findTaskError } from './validate.ts'

const HEARTBEAT_SECS = 15
const ALLOCATION_INTERVAL_MS = 1_000
/**
 * How long after losing an agent the master marks it unreachable. In Mesos, this is the time of five unanswered pings.
 */
const UNREACHABLE_AFTER_MS = 90_000

/** A leading master, from its election to its death. */
export class Master {
  readonly frameworks: Map<string, Framework> = new Map()
  readonly allocator: Allocator
  readonly tasks: TaskTable
  readonly #machines: readonly Machine[]
  readonly #clock: TimerGroup
  readonly #faults: Faults
  readonly #removedIds = new Set<string>()
  readonly #pingTimers = new Map<Machine, CancelTimer>()

  constructor(machines: readonly Machine[], clock: Clock, faults: Faults) {
    this.#machines = machines
    this.#clock = new TimerGroup(clock)
    this.#faults = faults
    this.allocator = new Allocator(this.#clock, faults)
    this.tasks = new TaskTable(machines, this.frameworks, faults)
    this.#clock.repeat(ALLOCATION_INTERVAL_MS, () => this.allocate())
    this.#clock.repeat(HEARTBEAT_SECS * 1000, () => this.broadcast('HEARTBEAT'))
  }

  subscribe(
    { framework_info: info, suppressed_roles = [] }: NonNullable<Call['subscribe']>,
    stream: EventStream,
  ): void {
    const id = info.id?.value ?? `${randomUUID()}-0000`
    const known = this.frameworks.get(id)
    const error = this.#removedIds.has(id) ? 'Framework has been removed' : findFrameworkError(info, known?.info)
    if (error !== undefined) {
      stream.fail(error)
      return
    }
    const framework = known ?? new Framework(id, info)
    this.frameworks.set(id, framework)
    framework.stream?.fail('Framework failed over')
    this.#deactivate(framework)
    framework.info = info
    framework.stream = stream
    framework.suppressedRoles = suppressed_roles
    stream.response.once('close', () => {
      if (framework.stream !== stream) return
      this.#deactivate(framework)
      framework.cancelFailover = this.#clock.schedule((info.failover_timeout ?? 0) * 1000, () => this.remove(framework))
    })
    stream.send('SUBSCRIBED', { framework_id: { value: id }, heartbeat_interval_seconds: HEARTBEAT_SECS })
    stream.send('HEARTBEAT')
    this.allocate()
    for (const { agent } of this.#machines) agent.resend()
  }

  /** Executes a valid call of a subscribed framework. */
  receive(framework: Framework, call: Call): void {
    const refusal = call.decline ?? call.accept_inverse_offers
    if (refusal) for (const offer of this.allocator.take(refusal)) this.allocator.refuse(offer, refusal)
    else if (call.accept) this.#accept(framework, call.accept)
    else if (call.kill) this.tasks.kill(framework, call.kill)
    else if (call.acknowledge) this.tasks.acknowledge(call.acknowledge, call.acknowledge.uuid)
    else if (call.reconcile) this.tasks.reconcile(framework, call.reconcile.tasks ?? [])
    else if (call.type === 'TEARDOWN') this.remove(framework)
    else if (call.type === 'SUPPRESS') framework.suppressedRoles = framework.roles
    else if (call.type === 'REVIVE') {
      framework.suppressedRoles = []
      this.allocator.clearFilters(filter => filter.framework === framework)
      this.allocate()
    }
  }

  allocate(): void {
    for (const framework of this.frameworks.values()) this.allocator.allocate(framework, this.#machines)
  }

  broadcast(type: string, body?: object): void {
    for (const { stream } of this.frameworks.values()) stream?.send(type, body)
  }

  /** Kills the tasks of a framework, ends its stream without an event, and refuses its id from now on. */
  remove(framework: Framework): void {
    framework.stream?.response.end()
    this.#deactivate(framework)
    this.frameworks.delete(framework.id)
    this.#removedIds.add(framework.id)
    for (const machine of this.#machines) if (machine.link === 'connected') this.#killOrphans(machine)
  }

  connect(machine: Machine): void {
    this.#pingTimers.get(machine)?.()
    this.tasks.readmit(machine, machine.link === 'unreachable')
    machine.link = 'connected'
    machine.agent.onUpdate = (status, frameworkId) => {
      if (machine.link === 'connected') this.tasks.forward(status, frameworkId)
    }
    machine.agent.resend()
    this.#killOrphans(machine)
    this.allocate()
  }

  disconnect(machine: Machine): void {
    machine.link = 'disconnected'
    this.allocator.rescind(offer => offer.machine === machine)
    for (const [id, { frameworkId }] of machine.agent.tasks)
      if (this.frameworks.get(frameworkId)?.info.checkpoint !== true) machine.agent.crash(id)
    this.#pingTimers.set(
      machine,
      this.#clock.schedule(UNREACHABLE_AFTER_MS, () => this.markUnreachable(machine)),
    )
  }

  markUnreachable(machine: Machine): void {
    machine.link = 'unreachable'
    this.tasks.markUnreachable(machine)
    this.broadcast('FAILURE', { agent_id: { value: machine.agent.id } })
  }

  die(): void {
    this.#clock.close()
    for (const machine of this.#machines) if (machine.link !== 'unreachable') machine.link = 'recovered'
  }

  #accept(framework: Framework, answer: OfferAnswer): void {
    if (this.#faults.happens('rescindedOffer')) this.allocator.rescind(offer => offer.framework === framework)
    const infos = (answer.operations ?? []).flatMap(({ launch }) => launch?.task_infos ?? [])
    const offers = this.allocator.take(answer)
    const [first] = offers
    const matching = offers.filter(({ machine, role }) => machine === first?.machine && role === first.role)
    if (first === undefined || matching.length !== answer.offer_ids?.length) {
      const message = 'Task launched with invalid offers: Offer is no longer valid'
      for (const info of infos)
        framework.tell(info, { state: 'TASK_DROPPED', reason: 'REASON_INVALID_OFFERS', message })
      return
    }
    let amounts = sum(offers.map(offer => offer.amounts))
    for (const info of infos) {
      const id = info.task_id.value
      const message = this.tasks.has(id) ? `Task has duplicate ID: ${id}` : findTaskError(info, { ...first, amounts })
      if (message !== undefined) {
        framework.tell(info, { state: 'TASK_ERROR', reason: 'REASON_TASK_INVALID', message })
        continue
      }
      amounts = subtract(amounts, toAmounts(info.resources))
      this.tasks.launch(framework, first.machine, info)
    }
    this.allocator.refuse({ ...first, amounts }, answer)
  }

  #deactivate(framework: Framework): void {
    framework.stream = undefined
    framework.cancelFailover?.()
    this.allocator.rescind(offer => offer.framework === framework)
    this.allocator.clearFilters(filter => filter.framework === framework)
  }

  #killOrphans({ agent }: Machine): void {
    for (const [id, { frameworkId }] of agent.tasks) if (this.#removedIds.has(frameworkId)) agent.kill(id)
  }
}
