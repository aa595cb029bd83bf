import t from 'tap'
import type { AccessRule } from '../../src/kubernetes/spec/access.ts'
import type { AccessSource } from '../../src/kubernetes/spec/current-policy.ts'
import { createWorld, webOf } from './world.ts'

t.test('the scheduler follows access rules that change while it runs', async t => {
  const { cluster, lead } = await createWorld(t)
  cluster.createNamespace('ml')
  let notify = (): void => {}
  const accessSource = {
    current: { access: [] as AccessRule[], objectNamespaces: [] },
    onChange: (listener: () => void) => {
      notify = listener
    },
  } satisfies AccessSource
  const grant = (...access: AccessRule[]): void => {
    accessSource.current = { access, objectNamespaces: [] }
    notify()
  }
  const { scheduler, start, view, fence } = await lead({ accessSource })
  const hers = webOf('alice', { namespace: 'ml' })
  const denial = { code: 'WTR_UNSUPPORTED_SERVICE', message: /alice may not use namespace ml/ }
  await t.rejects(scheduler.create(hers, 1, fence), denial)

  grant({ users: ['alice'], namespaces: ['ml'] })
  await start(hers, 1)

  for (const [story, rules] of [
    ['the namespace is no longer watched', []],
    ['the namespace belongs to another user', [{ users: ['bob'], namespaces: ['ml'] }]],
  ] as const) {
    grant(...rules)
    await view.until(
      story,
      () => view.services.get(hers.id)?.requested === 0 && view.inState(hers.id, 'healthy').length === 0,
    )
    await t.rejects(scheduler.scale(hers.id, 1, fence), denial, story)
    // The pattern replaces the watches of single namespaces by one of the whole cluster.
    grant({ users: ['alice'], namespaces: [rules.length === 0 ? 'ml' : 'm*'] })
    await view.untilHealthy(hers.id, 1)
    t.equal(view.services.get(hers.id)?.requested, 1, 'the ReplicaSet is adopted again')
  }
  t.equal(scheduler.outage(), null)
})
