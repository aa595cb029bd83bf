import type { SchedulerEvent } from '@waiter/schedulers'
import { withEndCause } from '@waiter/services'

/** Parses an event of a host's scheduler, and adds the causes that a host of a released version leaves out. */
export function parseEvent(json: string): SchedulerEvent {
  const event = JSON.parse(json) as SchedulerEvent
  switch (event.kind) {
    case 'instance':
      return { ...event, instance: withEndCause(event.instance) }
    case 'listing':
      return { ...event, services: event.services.map(one => ({ ...one, instances: one.instances.map(withEndCause) })) }
    default:
      return event
  }
}
