import type { ServiceId, Term } from '@waiter/base'
import {
  EventHub,
  type FleetHost,
  type HostCapacity,
  type InstanceRef,
  type KillResult,
  type Scheduler,
  type SchedulerEvent,
  schedulerError,
} from '@waiter/schedulers'
import { AS_IS } from '../sim-clients.ts'
import type { ClientEnd, ServerEnd } from '../sim-network.ts'
import type { SimProcess } from '../sim-time.ts'
import type { SimMachine } from './sim-machine.ts'
import type { TokenWorld } from './token-world.ts'

/** The leader reports the use of a service at most this often, as `RemoteHost` does. */
const USE_AGAIN_MS = 5_000

type Request =
  | { readonly watchInTerm: Term }
  | { readonly id: number; readonly term: Term; readonly order: (machine: SimMachine) => unknown }
type Response =
  { readonly event: SchedulerEvent } | { readonly id: number; readonly value?: unknown; readonly error?: unknown }

/** Serves a host's scheduler to leaders on the simulated network. */
export function serveMachine(world: TokenWorld, machine: SimMachine): void {
  const serve = (_kind: string, call: ServerEnd): void => {
    let endWatch = (): void => undefined
    call.on('cancelled', () => endWatch())
    const answer = async (request: Request): Promise<void> => {
      try {
        if ('watchInTerm' in request) {
          endWatch = machine.watch(
            request.watchInTerm,
            event => call.write({ event }),
            () => call.end(),
          )
          return
        }
        machine.admit(request.term)
        if (world.happens(world.hostErrorsPerMille)) {
          world.hostErrorsAtMs = world.time.nowMs
          throw schedulerError('WTR_STATE_NOT_WRITTEN', 'The disk is full.')
        }
        call.write({ id: request.id, value: await request.order(machine) })
      } catch (error) {
        if ('id' in request) call.write({ id: request.id, error })
        else call.end()
      }
    }
    call.on('data', (request: Request) => void answer(request))
  }
  world.network.listen(machine.process.name, { process: machine.process, serve })
}

/**
 * One leader's connection to a host, in place of `RemoteHost`. Events and orders share one stream. If it breaks, the
 * pending orders fail, and the leader cannot tell whether the host has carried them out.
 */
export class HostLink implements FleetHost {
  readonly hostId: string
  readonly scheduler: Scheduler
  readonly machine: SimMachine
  readonly #world: TokenWorld
  readonly #process: SimProcess
  readonly #term: Term
  readonly #pending = new Map<number, PromiseWithResolvers<unknown>>()
  readonly #usedAtMs = new Map<ServiceId, number>()
  /** Undefined unless the host has sent its listing on a stream that is still open. */
  #call: ClientEnd | undefined
  /** The instances in the host's first listing. */
  #firstIds: ReadonlySet<string> | undefined
  #orders = 0

  constructor(world: TokenWorld, machine: SimMachine, process: SimProcess, term: Term) {
    this.hostId = machine.name
    this.machine = machine
    this.#world = world
    this.#process = process
    this.#term = term
    this.scheduler = {
      name: 'simulated',
      watch: signal => this.#watch(signal),
      create: async (definition, count) => {
        if (count > 0) world.checks.orderedStart(definition, process, term, 'fleet')
        await this.#orderStart(definition.id, host => host.create(definition, count))
      },
      scale: async (id, to) => {
        const service = machine.services.get(id)
        if (service !== undefined && to > service.requested)
          world.checks.orderedStart(service.definition, process, term, 'fleet')
        await this.#orderStart(id, host => host.scale(id, to))
      },
      lower: (id, to) => this.#order<boolean>(host => host.lower(id, to)),
      kill: request => this.#order<KillResult>(host => host.kill(request)),
      delete: id => this.#order(host => host.delete(id)),
      update: definition => this.#order(host => host.update(definition)),
      setStandby: (instance, note) => this.#order<boolean>(host => host.setStandby(instance, note)),
      noteUse: id => this.#noteUse(id),
      isUnheard: ({ instanceId }: InstanceRef) => this.#firstIds?.has(instanceId) === false,
      logs: async () => [],
      readLog: async () => ({ content: new Uint8Array(), size: 0 }),
      ...world.mutant?.hostCalls,
    }
  }

  get isOpen(): boolean {
    return this.#call !== undefined
  }

  capacity(): HostCapacity {
    return { cpus: 64, memMb: 65_536 }
  }

  #watch(signal: AbortSignal): AsyncIterable<SchedulerEvent> {
    let listing: Extract<SchedulerEvent, { kind: 'listing' }>['services'] = []
    const hub = new EventHub(() => listing, { isReady: false })
    const call = this.#world.network.connect(this.#process, this.machine.process.name, 'host', AS_IS).clientEnd
    const cancel = (): void => call.cancel()
    const onEnd = (): void => {
      signal.removeEventListener('abort', cancel)
      this.#call = undefined
      if (!signal.aborted) this.#world.checks.lostContact(this.machine, this.#term)
      hub.close()
      for (const { reject } of this.#pending.values()) reject(unreachable())
      this.#pending.clear()
    }
    signal.addEventListener('abort', cancel)
    call.on('error', onEnd).on('end', onEnd)
    call.on('data', (response: Response) => {
      if (!('event' in response)) return this.#settle(response)
      const { event } = response
      if (event.kind !== 'listing') return hub.publish(event)
      this.#call = call
      listing = event.services
      this.#firstIds ??= new Set(listing.flatMap(({ instances }) => instances.map(({ instanceId }) => instanceId)))
      hub.setReady()
    })
    call.write({ watchInTerm: this.#term })
    return hub.watch(signal)
  }

  #settle({ id, value, error }: Extract<Response, { id: number }>): void {
    const pending = this.#pending.get(id)
    this.#pending.delete(id)
    if (error === undefined) pending?.resolve(value)
    else pending?.reject(error)
  }

  #orderStart(id: ServiceId, order: (machine: SimMachine) => void | Promise<void>): Promise<void> {
    const onArrival = this.#world.checks.sendingStart(id)
    return this.#order(machine => {
      onArrival()
      return order(machine)
    })
  }

  #order<Result = void>(order: (machine: SimMachine) => Result | Promise<Result>): Promise<Result> {
    if (this.#call === undefined) return Promise.reject(unreachable())
    const pending = Promise.withResolvers<unknown>()
    this.#orders += 1
    this.#pending.set(this.#orders, pending)
    this.#call.write({ id: this.#orders, term: this.#term, order })
    return pending.promise as Promise<Result>
  }

  #noteUse(id: ServiceId): void {
    const { nowMs } = this.#world.time
    if (nowMs < (this.#usedAtMs.get(id) ?? 0) + USE_AGAIN_MS) return
    this.#usedAtMs.set(id, nowMs)
    this.#order(host => host.noteUse(id)).catch(() => this.#usedAtMs.delete(id))
  }
}

function unreachable(): Error {
  return schedulerError('WTR_HOST_UNREACHABLE', 'The host does not answer.')
}
