import t from 'tap'
import { LeaderWorld, service } from '../support/leader-world.ts'

t.test('a complete report ends the load of the services that it omits, for its router only', async t => {
  const w = new LeaderWorld()
  await w.start()
  t.teardown(() => w.stop())
  const [one, other] = [w.router('a'), w.router('b')]
  // The first complete report of a session searches all services, and the second only those reported since.
  for (const definition of [service('first'), service('second')]) {
    one.request(definition)
    other.request(definition)
    await w.quiesce()
    w.leader.report(one.session!, [], false)
    t.equal(w.view(definition.id)?.summary.outstanding, 2)
    w.leader.report(one.session!, [], true)
    t.has(w.view(definition.id)?.summary, { outstanding: 1, total: 2 })
  }
})
