import type { SchedulerEvent } from '@waiter/schedulers'
import t from 'tap'
import { formatEvent, parseEvent } from '../../src/remote/event-json.ts'

const SERVICE = { definition: { id: 's' }, requested: 1 }
const NO_PORTS = {
  cause: 'no-ports',
  message: 'Only 0 of 1 ports are free in 1-9: 9 are used by instances and 0 rest after use.',
  advice: 'Widen the port range or stop instances.',
}
const AS_TEXT = `${NO_PORTS.message} ${NO_PORTS.advice}`

/** Returns both kinds of event that carry the state of a service. */
function eventsWith(fields: object): readonly SchedulerEvent[] {
  const service = { ...SERVICE, ...fields }
  return [
    { kind: 'service', ...service },
    { kind: 'listing', services: [{ ...service, instances: [] }] },
  ] as unknown as SchedulerEvent[]
}

t.test('an obstacle keeps its cause on the way to the leader, whatever its words', async t => {
  for (const startTrouble of [
    NO_PORTS,
    { ...NO_PORTS, cause: 'start-refused' },
    { cause: 'new', message: 'Hm.' },
    null,
  ])
    for (const event of eventsWith({ startTrouble })) t.strictSame(parseEvent(formatEvent(event)), event)
})

t.test('a leader of 0.6.0 gets an obstacle as the text that it expects', async t => {
  t.strictSame(
    eventsWith({ startTrouble: NO_PORTS }).map(event => JSON.parse(formatEvent(event))),
    eventsWith({ startTrouble: AS_TEXT, obstacle: NO_PORTS }),
  )
})
