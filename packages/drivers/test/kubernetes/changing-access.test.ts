import t from 'tap'
import type { AccessRule } from '../../src/kubernetes/spec/access.ts'
import type { AccessSource } from '../../src/kubernetes/spec/current-policy.ts'
import { createWorld, SETS, webOf } from './world.ts'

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

  await view.until('the first list', () => view.listings === 1)
  grant({ users: ['alice'], namespaces: ['ml'] })
  await view.until('a list that makes the leader forget the refusal', () => view.listings === 2)
  await start(hers, 1)

  for (const [story, rules] of [
    ['the namespace is no longer watched', []],
    ['the namespace belongs to another user', [{ users: ['bob'], namespaces: ['ml'] }]],
  ] as const) {
    const { listings } = view
    grant(...rules)
    // The leader forgets a service only if a list lacks it. Otherwise it would keep scaling it, and requests would wait.
    await view.until(story, () => view.listings > listings && !view.services.has(hers.id))
    await t.rejects(scheduler.create(hers, 1, fence), denial, story)
    // The pattern replaces the watches of single namespaces by one of the whole cluster.
    grant({ users: ['alice'], namespaces: [rules.length === 0 ? 'ml' : 'm*'] })
    await view.untilHealthy(hers.id, 1)
    t.equal(view.services.get(hers.id)?.requested, 1, 'the ReplicaSet is adopted again')
  }
  t.equal(scheduler.outage(), null)
})

t.test('a scale-up that creates the ReplicaSet again counts its instances once', async t => {
  const { cluster, admin, lead } = await createWorld(t)
  const { scheduler, start, view, fence } = await lead()
  const service = webOf('alice')
  await start(service, 1)
  await admin.call('DELETE', `${SETS}/${cluster.replicaSets()[0]?.metadata.name}`)
  await view.until('nothing is requested', () => view.services.get(service.id)?.requested === 0)
  await scheduler.scale(service.id, 1, fence)
  await view.untilHealthy(service.id, 1)
  t.strictSame([view.services.get(service.id)?.requested, cluster.replicaSets()[0]?.spec.replicas], [1, 1])
})
