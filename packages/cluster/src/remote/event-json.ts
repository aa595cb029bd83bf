// The JSON in which a host sends the events of its scheduler to the leader.
import type { SchedulerEvent, ServiceRecord } from '@waiter/schedulers'
import { describeObstacle, type Obstacle } from '@waiter/services'
import { recognizeObstacle, withEndCause } from '@waiter/status/diagnosis'

type Troubled = Pick<ServiceRecord, 'startTrouble' | 'startError'>

/** Released versions send and expect `startTrouble` as a text, and know no `obstacle`. */
interface SentTrouble extends Pick<ServiceRecord, 'startError'> {
  readonly startTrouble?: string | null
  readonly obstacle?: Obstacle
}

export function formatEvent(event: SchedulerEvent): string {
  if (event.kind === 'listing') return JSON.stringify({ ...event, services: event.services.map(formatTrouble) })
  return JSON.stringify(event.kind === 'service' ? formatTrouble(event) : event)
}

function formatTrouble(service: Troubled): Troubled | SentTrouble {
  const { startTrouble: obstacle } = service
  return obstacle ? { ...service, startTrouble: describeObstacle(obstacle), obstacle } : service
}

/** Parses an event, and adds the causes that a host of a released version leaves out. */
export function parseEvent(json: string): SchedulerEvent {
  const event = JSON.parse(json) as SchedulerEvent
  switch (event.kind) {
    case 'instance':
      return { ...event, instance: withEndCause(event.instance) }
    case 'service':
      return parseTrouble(event)
    case 'listing': {
      const services = event.services.map(one => ({ ...parseTrouble(one), instances: one.instances.map(withEndCause) }))
      return { ...event, services }
    }
    default:
      return event
  }
}

function parseTrouble<Service extends Troubled>(sent: Service): Service {
  const { obstacle, ...service } = sent as Service & Pick<SentTrouble, 'obstacle'>
  const { startTrouble: text, startError } = sent as SentTrouble
  return text ? ({ ...service, startTrouble: obstacle ?? recognizeObstacle(text, startError) } as Service) : sent
}
