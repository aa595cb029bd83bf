// The JSON in which a host sends the events of its scheduler to the leader.
import type { SchedulerEvent, ServiceRecord } from '@waiter/schedulers'
import { describeObstacle, type Obstacle } from '@waiter/services'

type Troubled = Pick<ServiceRecord, 'startTrouble'>

/** A leader of 0.6.0 reads `obstacle` only beside a text in `startTrouble`. */
interface SentTrouble {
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

export function parseEvent(json: string): SchedulerEvent {
  const event = JSON.parse(json) as SchedulerEvent
  if (event.kind === 'listing') return { ...event, services: event.services.map(parseTrouble) }
  return event.kind === 'service' ? parseTrouble(event) : event
}

function parseTrouble<Service extends Troubled>(sent: Service): Service {
  const { obstacle, ...service } = sent as Service & Pick<SentTrouble, 'obstacle'>
  return obstacle ? ({ ...service, startTrouble: obstacle } as Service) : sent
}
