import t, { type Test } from 'tap'
import { createWorld, PODS, podNamesOf, web } from './world.ts'

const ONE = { 'max-instances': 1 }

/** A cluster whose pods ignore SIGTERM. `most` is the highest number of containers that have run at the same time. */
async function createStubbornWorld(t: Test, startMs = 0) {
  const seen = { status: 200, most: 0 }
  const world = await createWorld(t, {
    images: {
      web: { serve: () => (_, response) => response.writeHead(seen.status).end(), ignoresSigterm: true, startMs },
    },
  })
  // The fake kubelet briefly reports a container as running even if its pod was deleted before the start.
  const started = new Set<string>()
  world.cluster.store.subscribe(() => {
    const running = world.cluster.pods().filter(pod => pod.status.containerStatuses?.[0]?.state?.running)
    for (const { metadata } of running) if (metadata.deletionTimestamp === undefined) started.add(metadata.uid)
    seen.most = Math.max(seen.most, running.filter(({ metadata }) => started.has(metadata.uid)).length)
  })
  return { ...world, seen }
}

t.jobs = 3

t.test('at max-instances, a pod that fails its checks is replaced only when it is gone', async t => {
  const { lead, seen } = await createStubbornWorld(t)
  const { start, view } = await lead()
  const checks = { 'health-check-interval-secs': 0.1, 'health-check-max-consecutive-failures': 1 }
  const [old] = await start(web('s', { ...ONE, ...checks, 'grace-period-secs': 1 }), 1)
  seen.status = 503
  await view.untilEnded('s', old!.instanceId)
  seen.status = 200
  await view.untilHealthy('s', 1)
  t.equal(seen.most, 1)
  t.notOk(view.history.some(event => event.kind === 'service' && event.requested !== 1))
})

t.test('a new leader counts a terminating pod', async t => {
  const { cluster, lead, seen } = await createStubbornWorld(t)
  const first = await lead()
  const [old] = await first.start(web('s', ONE), 1)
  first.kill(old!).catch(() => undefined)
  await cluster.until(() => cluster.pods().some(pod => pod.metadata.deletionTimestamp), 'a terminating pod')
  first.stop()
  const { scheduler, view, fence } = await lead()
  await scheduler.scale('s', 1, fence)
  await view.untilHealthy('s', 1)
  t.equal(seen.most, 1)
})

t.test('the replacement of a pod that someone else deletes is cancelled until that pod is gone', async t => {
  // The fake cluster shortens this start to two seconds.
  const { admin, lead, seen } = await createStubbornWorld(t, 100_000)
  const { start, view } = await lead({ evictionWaitSecs: 0 })
  const old = await start(web('s', ONE), 1)
  await admin.call('DELETE', `${PODS}/${podNamesOf(old)[0]}`)
  await view.untilEnded('s', old[0]!.instanceId)
  await view.untilHealthy('s', 1)
  t.equal(seen.most, 1)
})
