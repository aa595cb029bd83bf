import type { Descriptor } from '@waiter/services'
import t from 'tap'
import type { ServiceTable } from '../src/services/service-table.ts'
import { usesStandIn } from '../src/versions/stand-in.ts'

t.test("a version's other service answers while its own one starts or has a queue", async t => {
  const usual = {
    own: 0,
    other: 1,
    waiting: 0,
    isLatest: false,
    mayStart: true,
    affinity: undefined,
    suspension: undefined,
  }
  for (const [what, facts, expected] of [
    ['its own service is down', {}, 'other, and starts its own'],
    ['a request that wakes nothing', { mayStart: false }, 'other'],
    ['both are down', { other: 0 }, 'own'],
    ['the other one is suspended', { suspension: {} }, 'own'],
    ['both run', { own: 1 }, 'own'],
    ['a queue', { own: 1, waiting: 1 }, 'other'],
    ['a queue of new sessions', { own: 1, waiting: 1, affinity: 'cookie' }, 'own'],
    ['a queue at the latest version', { own: 1, waiting: 1, isLatest: true }, 'own'],
  ] as const) {
    const { waiting, isLatest, mayStart, affinity, suspension, ...healthy } = { ...usual, ...facts }
    let start = ''
    const table = {
      get: (id: 'own' | 'other') => ({ summary: { healthy: healthy[id] }, machine: { waiting }, suspension }),
      announce: () => {
        start = ', and starts its own'
      },
    } as unknown as ServiceTable
    const discovery = { version: { found: { isLatest } } }
    const addressed = { serviceId: 'own', standIn: { serviceId: 'other' }, effective: { affinity }, discovery }
    t.equal((usesStandIn(addressed as Descriptor, table, mayStart) ? 'other' : 'own') + start, expected, what)
  }
})
