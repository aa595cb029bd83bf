import t from 'tap'
import type { ServiceDetails } from '../src/reports/service-status.ts'
import type { TokenStanding } from '../src/reports/token-standing.ts'
import { describeTrafficElsewhere } from '../src/reports/traffic-elsewhere.ts'

/** Returns the notes of a deployment with these keys, while the earlier version has so many open requests. */
function notesOf(keys: object, running: number): string {
  const latest = { serviceId: 'NEW', isHealthy: true }
  const standing = {
    token: 'chat',
    record: { version: '2', ...keys },
    latest,
    chosen: latest,
    percent: 100,
    versions: [],
  }
  const old = { status: { id: 'OLD', version: '1', running }, remains: { endsAtMs: 0 } }
  return describeTrafficElsewhere(standing as unknown as TokenStanding, [old as ServiceDetails]).join('\n')
}

t.test('a deployment that splits the clients of one instance says so, and what to set', async t => {
  t.match(
    notesOf({ 'max-instances': 1 }, 2),
    /still 2 open requests.*\nmax-instances: 1 holds for each version.* waiter update chat --single-instance true$/,
  )
  t.equal(notesOf({ 'max-instances': 1 }, 0), '')
  for (const keys of [{}, { 'max-instances': 2 }, { 'max-instances': 1, 'single-instance': true }])
    t.notMatch(notesOf(keys, 2), /single-instance/)
})
