import t from 'tap'
import { createService } from '../../src/kubernetes/state/kube-service.ts'
import { toStartError } from '../../src/kubernetes/state/trouble.ts'
import { TIMES } from '../../src/kubernetes/times.ts'
import { listRetries, type RetriesOptions } from '../../src/kubernetes/write/retries.ts'
import { createWorld, web } from './world.ts'

const AS_ROOT = 'CreateContainerConfigError: container has runAsNonRoot and image will run as root'

t.test('a service runs in a restricted namespace without an error, and stays restricted', async t => {
  const { cluster, admin, lead } = await createWorld(t)
  const first = await lead()
  await first.start(web('before'), 1)
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' }
  await admin.call(
    'PATCH',
    '/api/v1/namespaces/default',
    { metadata: { labels } },
    { contentType: 'application/merge-patch+json' },
  )
  const errors: unknown[] = []
  const watching = new AbortController()
  t.teardown(() => watching.abort())
  void (async () => {
    for await (const event of first.scheduler.watch(watching.signal))
      if (event.kind === 'service' && event.startTrouble) errors.push(event.startTrouble)
  })()
  await first.start(web('after'), 1)
  t.strictSame(errors, [])

  const second = await lead()
  await second.view.untilHealthy('after', 1)
  await second.scheduler.update(web('after'), second.fence)
  const restricted = cluster.replicaSets().filter(({ spec }) => JSON.stringify(spec).includes('"runAsNonRoot":true'))
  t.strictSame(
    restricted.map(({ metadata }) => metadata.name),
    ['after'],
  )
})

t.test(
  'an image that runs as root gets advice, and a retry finds out whether its namespace still refuses it',
  async t => {
    const trouble = { code: 'pod-misconfigured', message: AS_ROOT } as const
    t.match(toStartError(trouble)?.advice, /numeric USER.*runAsUser in pod-template/)
    t.match(toStartError({ ...trouble, message: 'violates PodSecurity "restricted:latest"' })?.advice, /pod-template/)
    const ofOpenShift = 'pods "s-" is forbidden: unable to validate against any security context constraint: []'
    t.match(toStartError({ ...trouble, message: ofOpenShift })?.advice, /assignedIds/)

    const set = { uid: 'set', replicas: 1, restriction: 'applied', removed: new Set() }
    const pods = new Map([['pod', { facts: { ownerUid: 'set', runs: [], trouble } }]])
    const retries = { count: 0, sinceMs: 0, trouble: null }
    const service = Object.assign(createService('s'), { set, pods, retries, definition: web('s') })
    const calls: string[] = []
    const options = {
      cache: { services: new Map([['s', service]]) },
      inventory: { services: new Map([['s', { usedAtMs: 1 }]]) },
      clock: { nowMs: () => 60_000 },
      times: TIMES,
      confirmTerm: async () => undefined,
      unrestrict: async () => calls.push('unrestrict'),
      pods: { stop: async () => calls.push('replace the pod') },
    } as unknown as RetriesOptions
    for (const retry of listRetries(options)) await retry()
    t.strictSame(calls, ['unrestrict', 'replace the pod'])
  },
)
