import type { ServiceId } from '@waiter/base'
import type { LeaderQuestions } from '@waiter/protocol'
import type { CapacityConfig } from '@waiter/scaling'
import type { ServiceDefinition } from '@waiter/services'
import type { Test } from 'tap'
import { begin, type World } from './scaling-world.ts'

export const STEP_MS = 100

interface Request {
  readonly definition: ServiceDefinition
  readonly sentMs: number
  /** The request of another service that waits for this one's response. */
  readonly parent: Request | undefined
  readonly workMs: number
  beganMs?: number
  call?: Request
  endedMs?: number
}

/** Runs requests through a leader with a limit. Instances take a while to start, and services can call each other. */
export class Traffic {
  readonly world: World
  readonly requests: Request[] = []
  /** The service that each service calls once per request. */
  readonly callees = new Map<ServiceDefinition, ServiceDefinition>()
  /** The largest number of instances that have run at the same time. */
  instancesMax = 0
  starts = 0
  readonly #open = new Set<Request>()

  constructor(world: World, startMs: number) {
    this.world = world
    const { scheduler, clock, front } = world
    scheduler.isHealthyAtOnce = false
    scheduler.machine.program.started = ({ serviceId, instanceId }) => {
      this.starts += 1
      this.instancesMax = Math.max(this.instancesMax, this.instances)
      clock.schedule(startMs, () => {
        const isRunning = scheduler.running(serviceId).some(record => record.instanceId === instanceId)
        if (isRunning) scheduler.setState(instanceId, 'healthy')
      })
    }
    const receive = front.receive.bind(front)
    front.receive = () => {
      const message = front.inbox[0]?.message
      if (message?.$case === 'question' && message.value.topic === 'callers') {
        const { questionId, argumentJson } = message.value
        const answer = JSON.stringify(this.#callersOf(JSON.parse(argumentJson)))
        front.outbox.push(() => front.session && world.leader.answered(front.session, questionId, answer))
      }
      receive()
    }
  }

  get instances(): number {
    return [...this.world.scheduler.services.values()].reduce((sum, { running }) => sum + running.size, 0)
  }

  get open(): number {
    return this.#open.size
  }

  /** The longest time that a request has waited for an instance, including requests that still wait. */
  get waitMsMax(): number {
    const nowMs = this.world.clock.nowMs()
    return Math.max(0, ...this.requests.map(({ sentMs, beganMs = nowMs }) => beganMs - sentMs))
  }

  send(definition: ServiceDefinition, workMs = 0, parent?: Request): Request {
    const request = { definition, workMs, parent, sentMs: this.world.clock.nowMs() }
    this.requests.push(request)
    this.#open.add(request)
    this.world.front.request(definition)
    return request
  }

  /** @param each is called before every step with the time that has passed */
  async pass(ms: number, each: (passedMs: number) => void = () => undefined): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += STEP_MS) {
      each(passedMs)
      await this.world.quiesce()
      await this.world.pass(STEP_MS)
      for (const request of [...this.#open]) this.#advance(request)
    }
  }

  /** Passes time until all requests are answered, but at most `msMax`. */
  async finish(msMax: number): Promise<void> {
    for (let passedMs = 0; passedMs < msMax && this.open > 0; passedMs += STEP_MS) await this.pass(STEP_MS)
  }

  #advance(request: Request): void {
    const { front, clock } = this.world
    const { definition } = request
    const served = front.services.get(definition.id)
    if (request.beganMs === undefined) {
      if (this.#queueOf(definition.id).length <= (served?.waiting ?? 0)) return
      request.beganMs = clock.nowMs()
      this.#report(definition.id)
      const callee = this.callees.get(definition)
      if (callee !== undefined) request.call = this.send(callee, 0, request)
    }
    if (clock.nowMs() < request.beganMs + request.workMs || (request.call && this.#open.has(request.call))) return
    request.endedMs = clock.nowMs()
    this.#open.delete(request)
    // End a request on a draining instance first, because such an instance has the oldest requests.
    const instanceIds = [...served!.inUse.keys()]
    front.finish(definition.id, instanceIds.find(id => !served!.leases.has(id)) ?? instanceIds[0]!)
  }

  /** Reports that a queued request has got a slot, which real routers do and the model router does not. */
  #report(serviceId: ServiceId): void {
    const { front, leader } = this.world
    const { inUse, waiting, total, lastRequestMs, traffic } = front.services.get(serviceId)!
    const instances = Array.from(inUse, ([instanceId, count]) => ({ instanceId, inUse: count, consecutiveFailures: 0 }))
    const outstanding = instances.reduce((sum, one) => sum + one.inUse, waiting)
    const row = { serviceId, outstanding, waiting, total, lastRequestMs, instances, ...traffic }
    front.outbox.push(() => front.session && leader.report(front.session, [row]))
  }

  #queueOf(serviceId: ServiceId): readonly Request[] {
    return [...this.#open].filter(({ definition, beganMs }) => definition.id === serviceId && beganMs === undefined)
  }

  #callersOf({ serviceId, suspects }: LeaderQuestions['callers']['argument']): readonly ServiceId[] {
    const isConnected = (id: ServiceId): boolean => [...this.#open].some(({ parent }) => parent?.definition.id === id)
    const connected = suspects.filter(one => one.matchesAnyConnection && isConnected(one.serviceId))
    const queued = this.#queueOf(serviceId).flatMap(({ parent }) => parent?.definition.id ?? [])
    return [...queued, ...connected.map(one => one.serviceId)]
  }
}

export async function beginTraffic(t: Test, capacity: CapacityConfig | undefined, startMs: number): Promise<Traffic> {
  return new Traffic(await begin(t, { capacity }), startMs)
}
