import type { InstanceId } from '@waiter/base'
import type { ServiceDefinition } from '@waiter/services'
import type { World } from './scaling-world.ts'

/** Plays the instances' answers to busy checks. */
export class Jobs {
  /** The instances that say that they are busy. */
  readonly running = new Set<InstanceId>()
  /** For each question, whether a router could still have sent the instance a request. */
  readonly questions: ('serving' | 'released')[] = []
  /** Runs after an instance has chosen its answer, and before the leader gets it. */
  meanwhile: () => void = () => undefined

  constructor(w: World) {
    const { machine } = w.scheduler
    let portMax = 10_000
    machine.program.started = instance => machine.report({ ...instance, port: ++portMax })
    w.callInstance = async ({ host, port }) => {
      const all = [...w.scheduler.services.keys()].flatMap(id => w.scheduler.running(id))
      const record = all.find(one => one.host === host && one.port === port)
      if (record === undefined) return { kind: 'refused' }
      const { serviceId, instanceId } = record
      const isUsable = w.front.slots(serviceId, instanceId) + w.front.inUse(serviceId, instanceId) > 0
      this.questions.push(isUsable ? 'serving' : 'released')
      const status = this.running.has(instanceId) ? 409 : 200
      this.meanwhile()
      return { kind: 'response', host, status }
    }
  }
}

export function idsOf(w: World, { id }: ServiceDefinition): InstanceId[] {
  return w.scheduler.running(id).map(({ instanceId }) => instanceId)
}

/** Lists the causes of one kind of event in the service's timeline. */
export function causesOf(w: World, { id }: ServiceDefinition, kind: string): string[] {
  const events = w.leader.status.explain([id])[0]?.events ?? []
  return events.filter(event => event.kind === kind).map(({ cause }) => cause)
}
