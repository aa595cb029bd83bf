import type { InstanceRecord } from '@waiter/schedulers'
import { eventually } from '@waiter/testkit'
import type { FakeCluster } from '@waiter/testkit/kubernetes'
import t from 'tap'
import { createWorld, PODS, podNamesOf, SETS, web } from './world.ts'

/** Turns off every way to recover. Each test turns on the one that it is about. */
const HOUR_MS = 3_600_000
const SLOW = { watchSecs: 3_600, silenceMs: HOUR_MS, echoMs: HOUR_MS, heartbeatMs: HOUR_MS }

const podLists = ({ api }: FakeCluster) =>
  api.requests.filter(({ url, isWatch }) => !isWatch && url.startsWith(`${PODS}?labelSelector`))
const untilWatching = ({ api }: FakeCluster) => eventually(() => api.watches.size === 2 || undefined, 'both watches')

t.test('a watch that ends resumes from its bookmark, without a list', async t => {
  const { cluster, lead } = await createWorld(t)
  const { start } = await lead({ times: SLOW })
  await untilWatching(cluster)
  cluster.createNamespace('unrelated')
  const resumed = `resourceVersion=${cluster.store.version}&`
  cluster.api.watches.bookmarkAll()
  cluster.api.watches.endAll()
  await start(web('s'), 1)
  t.ok(cluster.api.requests.some(({ url }) => url.startsWith(PODS) && url.includes(resumed)))
  t.equal(podLists(cluster).length, 1)
})

const MISSED: Record<string, ((cluster: FakeCluster) => void) | undefined> = {
  'a half-open connection': undefined,
  'an expired resource version': ({ store }) => store.forgetHistory(),
  'a resource version from the future': ({ store }) => store.rewindVersions(),
}

for (const [fault, after] of Object.entries(MISSED)) {
  t.test(`a deleted pod is noticed after ${fault}`, async t => {
    const { cluster, admin, lead, podNames, replicas } = await createWorld(t)
    const { start, view, scheduler, fence } = await lead({ times: { ...SLOW, silenceMs: 300 } })
    const [gone, kept] = await start(web('s'), 2)
    const [name = ''] = podNamesOf([gone!])
    cluster.refuse(429, { where: ({ isWatch }) => isWatch, retryAfterSecs: 0 })
    cluster.api.watches.stallAll()
    await admin.call('DELETE', `${PODS}/${name}`)
    await cluster.until(() => !podNames('s').includes(name), 'the pod to go')
    after?.(cluster)
    cluster.accept()
    await view.untilEnded('s', gone!.instanceId)
    await scheduler.scale('s', 3, fence)
    const healthy = await view.untilHealthy('s', 3)
    t.strictSame(podNamesOf(healthy), podNames('s'))
    t.ok(healthy.some(({ instanceId }) => instanceId === kept?.instanceId))
    t.strictSame([replicas('s'), view.services.get('s')?.requested], [3, 3])
    t.equal(podLists(cluster).length > 1, after !== undefined, 'pods are listed again only if the watch cannot resume')
  })
}

t.test('a cold start does not wait for a stalled watch to time out', async t => {
  const { cluster, lead } = await createWorld(t)
  const { start } = await lead({ times: { ...SLOW, echoMs: 100 } })
  await untilWatching(cluster)
  cluster.api.watches.stallAll()
  t.equal((await start(web('s'), 1)).length, 1)
})

t.test('a server that shuts down with open watches is an outage, and instances stay healthy', async t => {
  const { cluster, lead } = await createWorld(t)
  const { start, scheduler, view, fence } = await lead({ times: { ...SLOW, heartbeatMs: 50 } })
  await start(web('s'), 1)
  t.equal(scheduler.outage(), null)
  cluster.stopApi()
  await t.rejects(scheduler.scale('s', 2, fence), { code: 'WTR_KUBERNETES_UNAVAILABLE', retryable: true })
  t.match(await eventually(() => scheduler.outage()?.reason, 'an outage'), /ECONNREFUSED/)
  t.equal(view.inState('s', 'healthy').length, 1)
  await cluster.startApi()
  await scheduler.scale('s', 2, fence)
  await view.untilHealthy('s', 2)
  await eventually(() => scheduler.outage() === null || undefined, 'the outage to end')
})

t.test('the first listing waits for the API and for all pages', async t => {
  const { cluster, lead } = await createWorld(t, { images: { idle: 'no-process' } })
  const first = await lead()
  await first.scheduler.create(web('s', { image: 'idle' }), 260, first.fence)
  first.stop()
  await eventually(() => cluster.pods().filter(pod => pod.status.podIP).length === 260 || undefined, 'all pods')
  cluster.refuse(503, { count: 6 })
  cluster.refuse(410, { count: 1, where: ({ url }) => url.includes('continue=') })
  const { view } = await lead()
  await view.until('a listing', () => view.listings > 0)
  t.equal(view.instances('s').length, 260)
})

t.test('calls are retried after 429, 5xx and lost responses', async t => {
  const { cluster, lead, replicas } = await createWorld(t)
  const { start, view } = await lead()
  for (const [outcome, count] of [
    [429, 4],
    [500, 2],
    ['lost-response', 1],
  ] as const) {
    cluster.refuse(outcome, { count, retryAfterSecs: 0, where: ({ url }) => url === SETS })
    await start(web(`s-${outcome}`), 1)
    t.equal(replicas(`s-${outcome}`), 1)
  }
  t.equal(view.listings, 1)
})

t.test('a call is not repeated before its Retry-After', async t => {
  const { cluster, lead } = await createWorld(t)
  const { scheduler, fence } = await lead()
  cluster.refuse(429, { retryAfterSecs: 60, where: ({ url }) => url === SETS })
  await t.rejects(scheduler.create(web('s'), 1, fence), { retryable: true, message: /429: Too many requests/ })
  t.equal(cluster.api.requests.filter(({ status }) => status === 429).length, 1)
})

t.test('a ReplicaSet that somebody deletes comes back with the next scale-up', async t => {
  const { admin, lead } = await createWorld(t)
  const { start, scheduler, view, fence } = await lead()
  const [before] = await start(web('s'), 1)
  await admin.call('DELETE', `${SETS}/s`)
  await view.untilEnded('s', before!.instanceId)
  await view.until('nothing is requested', () => view.services.get('s')?.requested === 0)
  await scheduler.scale('s', 1, fence)
  t.not((await view.untilHealthy('s', 1))[0]?.instanceId, before?.instanceId)
})

t.test('a deposed leader stops nothing, and its last ReplicaSet is adopted', async t => {
  const { lead, replicas } = await createWorld(t)
  const former = await lead({ times: SLOW })
  const [instance] = await former.start(web('s'), 1)
  const { start, view } = await lead()
  await start(web('t'), 1)
  await former.scheduler.create(web('late'), 1, former.fence)
  await view.until('a listing with it', () => view.listings === 2 && view.services.has('late'))
  await t.rejects(former.kill(instance!), { code: 'WTR_FENCED' })
  await t.rejects(former.scheduler.delete('s', former.fence), { code: 'WTR_FENCED' })
  t.equal(replicas('s'), 1)
})

const SEEDS = Number(process.env.SEEDS ?? 2)

for (let seed = 1; seed <= SEEDS; seed++) {
  t.test(`exactly the chosen pods are deleted under random faults (seed ${seed})`, async t => {
    const { cluster, lead, podNames, replicas } = await createWorld(t)
    const { scheduler, view, fence, kill } = await lead({ times: { echoMs: 200, silenceMs: 1_000, upkeepMs: 100 } })
    const retry = (call: () => Promise<unknown>) => eventually(() => call().then(() => true), 'an order to succeed')
    cluster.injectFaults({ seed, rate: 0.15 })
    await retry(() => scheduler.create(web('s'), 2, fence))
    await retry(() => scheduler.scale('s', 6, fence))
    const all = await view.untilHealthy('s', 6)
    await cluster.until(() => cluster.replicaSets()[0]?.status.readyReplicas === 6, 'the pods to be Ready')
    const stop = (victim: InstanceRecord) => eventually(() => kill(victim), 'a kill to succeed')
    const results = [await stop(all[0]!), ...(await Promise.all(all.slice(1, 3).map(stop)))]
    // A kill that fails after it has deleted its pod leaves the count as it was. The leader then scales down again.
    const removeReplacements = async () => {
      await scheduler.lower?.('s', 3, fence)
      const isNew = ({ instanceId }: InstanceRecord) => all.every(one => one.instanceId !== instanceId)
      await Promise.all(view.instances('s').filter(isNew).map(kill))
      return (replicas('s') ?? 0) <= 3 || undefined
    }
    if (results.some(({ kind }) => kind === 'no-such-instance'))
      await eventually(removeReplacements, 'a count of three')
    await cluster.until(() => podNames('s').length <= 3, 'three pods')
    t.strictSame([replicas('s'), podNames('s')], [3, podNamesOf(all.slice(3))])
    await retry(() => scheduler.delete('s', fence))
    await cluster.until(() => cluster.pods().length + cluster.replicaSets().length === 0, 'an empty cluster')
    t.notOk(view.services.has('s'))
    t.ok(cluster.api.faults.counts.size > 0, `faults: ${[...cluster.api.faults.counts.keys()]}`)
  })
}
