import { eventually } from '@waiter/testkit'
import t from 'tap'
import { createWorld, PODS, podNamesOf, SETS, web } from './world.ts'

const isScale = ({ method, url }: { method: string; url: string }): boolean =>
  method === 'PATCH' && url.startsWith(SETS)

t.test('30 chosen instances are removed, alone and together, and no other', async t => {
  const { cluster, lead, podNames, replicas } = await createWorld(t)
  const { start, kill } = await lead()
  // The controller would choose the newest pods by itself.
  const left = [...(await start(web('s'), 33))]
  const sizes = [1, 1, 2, 6, 20]
  for (const size of sizes) {
    await Promise.all(left.splice(0, size).map(kill))
    t.strictSame([replicas('s'), podNames('s')], [left.length, podNamesOf(left)])
  }
  const writes = cluster.api.requests.filter(one => isScale(one) && one.status === 200)
  t.equal(writes.length, 2 * sizes.length, 'each batch sets the gate once and lowers the count once')
})

t.test('a lost response does not lower the count twice', async t => {
  const { cluster, lead, replicas } = await createWorld(t, { nodes: [{ name: 'small', pods: 2 }] })
  const { start, kill, scheduler, fence, view } = await lead()
  const [victim] = await start(web('s'), 2)
  await scheduler.scale('s', 6, fence)
  await view.until('pending pods', () => view.services.get('s')?.startTrouble ?? false)
  const { promise: isDown, resolve } = Promise.withResolvers<void>()
  const unsubscribe = cluster.store.subscribe(() => {
    if (replicas('s') === 6) return
    unsubscribe()
    resolve(cluster.killApi())
  })
  await Promise.all([isDown.then(() => cluster.startApi()), eventually(() => kill(victim!), 'the removal')])
  t.equal(replicas('s'), 5)
})

for (const hasStartingPod of [false, true]) {
  t.test(
    `a crash after any call of a removal loses nothing${hasStartingPod ? ', beside a starting pod' : ''}`,
    async t => {
      let isListening = true
      const { cluster, lead, podNames, replicas } = await createWorld(t, {
        images: { web: { serve: () => (isListening ? (_, response) => response.end() : undefined) } },
      })
      let leader = await lead()
      let hasCrashed = true
      for (let calls = 0; hasCrashed; calls++) {
        const id = `s${calls}`
        isListening = true
        const [a, b, c] = await leader.start(web(id), 4)
        if (hasStartingPod) {
          isListening = false
          await leader.scheduler.scale(id, 5, leader.fence)
          await leader.view.until('a starting pod', () => leader.view.inState(id, 'starting').length === 1)
        }
        const [before, victims] = [podNames(id), podNamesOf([a!, b!])]
        let left = calls
        const crashBeforeNext = (): boolean => {
          if (left-- === 0) leader.stop()
          return left < 0
        }
        cluster.refuse(503, {
          where: ({ method, url }) => method !== 'GET' && url.includes(`/${id}`) && crashBeforeNext(),
        })
        await Promise.allSettled([leader.kill(a!), leader.kill(b!)])
        hasCrashed = left < 0
        leader.stop()
        await cluster.killApi()
        cluster.accept()
        await cluster.startApi()

        // The next leader chooses another instance. The marks of the first removal must not count.
        leader = await lead({ times: { upkeepMs: 50 } })
        await leader.view.until(
          'all replicas',
          () => leader.view.inState(id, 'starting', 'healthy').length === replicas(id),
        )
        const adopted = podNamesOf(leader.view.inState(id, 'starting', 'healthy'))
        t.ok(
          [before.length, before.length - 2].includes(adopted.length),
          `after ${calls} writes the count is the old or the new one`,
        )
        t.strictSame(
          before.filter(name => !victims.includes(name) && !adopted.includes(name)),
          [],
          'no other pod is lost',
        )
        await leader.kill(c!)
        await cluster.until(() => podNames(id).length === adopted.length - 1, 'one pod less')
        t.strictSame(
          podNames(id),
          adopted.filter(name => name !== c?.extra['k8s/pod-name']),
        )
        await leader.scheduler.delete(id, leader.fence)
      }
      t.strictSame([cluster.pods(), cluster.replicaSets()], [[], []])
    },
  )
}

t.test('a leader deletes a pod that an earlier release has removed, and that the controller has skipped', async t => {
  const { cluster, admin, lead, podNames } = await createWorld(t)
  const former = await lead()
  await former.start(web('s'), 2)
  former.stop()
  const [victim, kept] = cluster.pods().map(({ metadata }) => metadata)
  const metadata = { annotations: { 'waiter/removed-pods': victim?.uid } }
  await admin.call('PATCH', `${SETS}/s`, { metadata }, { contentType: 'application/merge-patch+json' })
  const { view } = await lead({ times: { upkeepMs: 50 } })
  await cluster.until(() => !podNames('s').includes(victim!.name), 'the pod to go')
  t.ok(podNamesOf(await view.untilHealthy('s', 2)).includes(kept!.name))
})

t.test('a removal that fails leaves the instance and the count', async t => {
  const { cluster, lead } = await createWorld(t)
  const { start, kill, view } = await lead()
  const [victim] = await start(web('s'), 2)
  cluster.refuse(403, { where: isScale })
  await t.rejects(kill(victim!), { code: 'WTR_KUBERNETES_REFUSED' })
  await view.until('the true count', () => view.services.get('s')?.requested === 2)
  t.equal(view.inState('s', 'healthy').length, 2)
})

t.test('the pod of a failed instance is replaced even if the first attempts are refused', async t => {
  let starts = 0
  const { cluster, lead } = await createWorld(t, {
    images: { web: { serve: () => (starts++ === 0 ? undefined : (_, response) => response.end()) } },
  })
  cluster.refuse(403, { count: 2, where: ({ method, url }) => method === 'DELETE' && url.startsWith(PODS) })
  const { start, view } = await lead({ times: { upkeepMs: 50 } })
  await start(web('s', { 'grace-period-secs': 0.2, 'health-check-interval-secs': 0.05 }), 1)
  t.match(view.inState('s', 'failed')[0]?.message, /Exceeded grace period/)
})

t.test('pods of a lost node stay in use while they pass their health checks', async t => {
  const { cluster, lead } = await createWorld(t)
  const { start, view, scheduler, fence } = await lead()
  await start(web('s'), 1)
  cluster.addNode({ name: 'node-2' })
  cluster.loseNode('node-1')
  await scheduler.scale('s', 2, fence)
  t.strictSame((await view.untilHealthy('s', 2)).map(({ extra }) => extra['k8s/node-name']).sort(), [
    'node-1',
    'node-2',
  ])
})

t.test('a pod is reported as lost while its node is NotReady', async t => {
  const { cluster, lead } = await createWorld(t)
  const { start, view } = await lead()
  await start(web('s'), 1)
  const isReady = (): boolean => cluster.pods()[0]?.status.conditions?.some(isTrue('Ready')) ?? false
  const isTrue = (wanted: string) => (it: { type: string; status: string }) =>
    it.type === wanted && it.status === 'True'
  await eventually(async () => isReady() || undefined, 'the pod to be ready')
  const bringBack = cluster.loseNode('node-1')
  await view.until('it is lost', () => view.instances('s')[0]?.hostContact === 'lost')
  t.has(view.instances('s')[0], { state: 'healthy', isStillChecked: true, isRemovable: true })
  bringBack()
  await view.until('it is back', () => view.instances('s')[0]?.hostContact === undefined)
})
