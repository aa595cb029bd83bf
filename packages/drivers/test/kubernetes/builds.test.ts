import t from 'tap'
import { createTaskOptions } from '../support/pod-tasks.ts'
import { createWorld, web } from './world.ts'

const source = `sha256:${'0'.repeat(64)}`
const ORDER = {
  token: 'shop',
  owner: 'ann',
  user: 'ann',
  source,
  command: 'make',
  env: {},
  memMb: 300,
  platform: 'kubernetes',
}
const RECORD = { bytes: 1, entries: 1, unpackedBytes: 1, owners: ['ann'], renewedMs: 0, signature: 'a' }

function createOptions() {
  const { loadTasks, releases } = createTaskOptions('web')
  return { loadTasks, releases: { ...releases!, url: 'http://waiter.invalid', findRecord: () => RECORD } }
}

t.test("the pod of a build is confined like the service's, and gets none of its data", async t => {
  const { cluster, lead } = await createWorld(t)
  const { scheduler, fence } = await lead({
    ...createOptions(),
    access: [{ users: ['*'], 'service-accounts': ['default'], 'runtime-classes': ['sandbox'] }],
  })
  const env = [{ name: 'DB', valueFrom: { secretKeyRef: { name: 'private-a', key: 'url' } } }]
  const spec = {
    runtimeClassName: 'sandbox',
    containers: [
      { name: 'app', env, securityContext: { runAsUser: 7 } },
      { name: 'proxy', image: 'private-b' },
    ],
    initContainers: [{ name: 'first', image: 'private-c' }],
    volumes: [{ name: 'files', persistentVolumeClaim: { claimName: 'private-d' } }],
  }
  const definition = web('build', {
    secrets: [{ name: 'private-e' }],
    'config-maps': [{ name: 'private-f' }],
    'service-account': 'default',
    // No node has this label, so the pod stays as it was created.
    'node-selector': { disk: 'none' },
    'pod-template': { spec },
  })
  const end = new AbortController()
  const progress = { start: () => undefined, print: () => end.abort(new Error('the test has seen the pod')) }
  const built = scheduler.builds!.run({ ...ORDER, definition }, { signal: end.signal, progress })
  await t.rejects(built, /has seen the pod/)
  const [pod] = cluster.pods()
  t.notMatch(JSON.stringify(pod), /private-|WAITER_PASSWORD/)
  await scheduler.create(web('s-shop', { 'node-selector': { disk: 'none' } }), 1, fence)
  await cluster.until(() => cluster.pods().length === 2, "the service's pod")
  const { 'waiter/service': _, ...labels } = cluster.pods().find(({ metadata }) => metadata.ownerReferences)!.metadata
    .labels!
  t.has(pod!.metadata.labels, labels, "a NetworkPolicy that selects the service's pods selects it too")
  t.has(pod!.spec, {
    runtimeClassName: 'sandbox',
    automountServiceAccountToken: false,
    restartPolicy: 'Never',
    containers: [
      { name: 'waiter-task' },
      { securityContext: { runAsUser: 7 }, resources: { limits: { memory: '300Mi' } } },
    ],
  })
})

t.test('a build gets nothing that no rule grants to its user', async t => {
  const { cluster, lead } = await createWorld(t)
  const { scheduler } = await lead(createOptions())
  const build = { signal: new AbortController().signal, progress: { start: () => undefined, print: () => undefined } }
  for (const [changes, message] of [
    [{ namespace: 'other' }, /may not use namespace other/],
    [{ 'service-account': 'deployer' }, /may not use service-accounts\/deployer/],
    [{ tolerations: [{ key: 'reserved' }] }, /may not use tolerations\/reserved/],
    [{ 'pod-template': { metadata: { labels: { tier: 'trusted' } } } }, /may not use labels\/tier/],
  ] as const)
    await t.rejects(scheduler.builds!.run({ ...ORDER, definition: web('build', changes) }, build), { message })
  t.strictSame(cluster.pods(), [])
})
