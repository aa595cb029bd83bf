import t from 'tap'
import { createTaskOptions } from '../support/pod-tasks.ts'
import { createWorld, web } from './world.ts'

const source = `sha256:${'0'.repeat(64)}`

t.test("the pod of a build is confined like the service's, and gets none of its data", async t => {
  const { cluster, lead } = await createWorld(t)
  const { tasks, releases } = createTaskOptions('web')
  const record = { bytes: 1, entries: 1, unpackedBytes: 1, owners: ['ann'], renewedMs: 0, signature: 'a' }
  const { scheduler } = await lead({
    tasks,
    releases: { ...releases!, url: 'http://waiter.invalid', findRecord: () => record },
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
  const order = { token: 'shop', owner: 'ann', user: 'ann', source, command: 'make', env: {}, memMb: 300 }
  const end = new AbortController()
  const progress = { start: () => undefined, print: () => end.abort(new Error('the test has seen the pod')) }
  const built = scheduler.builds!.run(
    { ...order, platform: 'kubernetes', definition },
    { signal: end.signal, progress },
  )
  await t.rejects(built, /has seen the pod/)
  const [pod] = cluster.pods()
  t.notMatch(JSON.stringify(pod), /private-|WAITER_PASSWORD/)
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
