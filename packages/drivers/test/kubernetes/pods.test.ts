import { readFileSync, writeFileSync } from 'node:fs'
import type { ServiceDescription } from '@waiter/services'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { type AccessRule, findDenial } from '../../src/kubernetes/spec/access.ts'
import { findNoRoom } from '../../src/kubernetes/state/find-no-room.ts'
import { describeFailedCreate, readEventTrouble, readPodTrouble } from '../../src/kubernetes/state/trouble.ts'
import { assertRunnable } from '../../src/process/assert-runnable.ts'
import { createWorld, podNamesOf, web, webOf } from './world.ts'

const DEFAULT = '/api/v1/namespaces/default'
const EVERYTHING: AccessRule[] = [
  { users: ['*'], secrets: ['*'], 'config-maps': ['*'], 'service-accounts': ['*'], tolerations: ['*'], labels: ['*'] },
]

t.test('a pod has labels, resources, an owner and a restrictive security context', async t => {
  const { cluster, lead } = await createWorld(t)
  const [instance] = await (await lead()).start(
    web('s', { 'run-as-user': 'alice', 'termination-grace-period-secs': 20 }),
    1,
  )
  const [pod] = cluster.pods()
  t.has(pod, {
    metadata: {
      labels: { 'waiter/service': 's', 'waiter/user': 'alice' },
      ownerReferences: [{ kind: 'ReplicaSet', name: 's' }],
    },
    spec: {
      automountServiceAccountToken: false,
      terminationGracePeriodSeconds: 50,
      securityContext: { seccompProfile: { type: 'RuntimeDefault' } },
      containers: [
        {
          resources: { requests: { cpu: '100m', memory: '256Mi' }, limits: { memory: '256Mi' } },
          readinessProbe: { tcpSocket: { port: 8080 } },
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['NET_RAW'] } },
        },
      ],
    },
    status: { podIP: instance?.host },
  })
  t.notMatch(JSON.stringify(pod?.spec), /livenessProbe|runAs|"command"/)
  await (await lead({ requiresNonRoot: true })).start(web('strict'), 1)
  t.has(cluster.pods()[1]?.spec, {
    securityContext: { runAsNonRoot: true },
    containers: [{ securityContext: { capabilities: { drop: ['ALL'] } } }],
  })
})

t.test('options reach the pod', async t => {
  let seen = { env: {}, root: '' }
  const { cluster, admin, lead } = await createWorld(t, {
    nodes: [{ name: 'plain' }, { name: 'gpu', gpus: 2, labels: { pool: 'ml' }, taints: ['nvidia.com/gpu', 'spot'] }],
    images: {
      idle: 'no-process',
      web: {
        serve: container => {
          seen = container
          return (_, response) => response.end()
        },
      },
    },
  })
  await admin.call('POST', `${DEFAULT}/secrets`, { metadata: { name: 'db' }, data: { password: btoa('hunter2') } })
  await admin.call('POST', `${DEFAULT}/configmaps`, { metadata: { name: 'flags' }, data: { MODE: 'fast' } })
  await admin.call('POST', `${DEFAULT}/serviceaccounts`, { metadata: { name: 'reader' } })
  const { start, scheduler, fence } = await lead({ access: EVERYTHING })
  const description: ServiceDescription = {
    gpus: 2,
    env: { TEXT: '$(MODE) $$' },
    'node-selector': { pool: 'ml' },
    tolerations: [{ key: 'spot', operator: 'Exists' }],
    'service-account': 'reader',
    secrets: [
      { name: 'db', key: 'password', env: 'DB' },
      { name: 'db', path: '/run/db' },
    ],
    'config-maps': [{ name: 'flags' }, { name: 'flags', key: 'MODE', path: '/etc/mode' }],
    'pod-template': {
      metadata: { labels: { team: 'ml' } },
      spec: {
        containers: [
          { name: 'side', image: 'idle' },
          { name: 'app', args: ['-v'], env: [{ name: 'PORT0', value: '1' }] },
        ],
      },
    },
  }
  await start(web('s', description), 1)
  t.has(seen.env, { DB: 'hunter2', MODE: 'fast', TEXT: '$(MODE) $$', PORT0: '8080' })
  t.strictSame(
    ['/run/db/password', '/etc/mode'].map(path => readFileSync(seen.root + path, 'utf8')),
    ['hunter2', 'fast'],
  )
  t.has(cluster.pods()[0], {
    metadata: { labels: { team: 'ml' } },
    spec: {
      nodeName: 'gpu',
      serviceAccountName: 'reader',
      automountServiceAccountToken: true,
      containers: [
        { name: 'app', args: ['-v'], resources: { limits: { 'nvidia.com/gpu': '2' } } },
        {
          name: 'side',
          securityContext: { allowPrivilegeEscalation: false },
          resources: { limits: { memory: '256Mi' } },
        },
      ],
    },
  })
  await scheduler.update(web('s', { 'node-selector': { other: 'x' } }), fence)
  t.strictSame(
    cluster.replicaSets()[0]?.spec.template.spec.nodeSelector,
    { other: 'x' },
    'an update replaces the template',
  )
  const host = { openContainers: null, allowsCommands: true }
  t.throws(() => assertRunnable(createExampleDefinition('s', 'true', { gpus: 1 }), host), /runs no pods: remove gpus/)
})

t.test('a user gets only what a rule grants in that namespace', async t => {
  const access: AccessRule[] = [
    { users: ['*'], secrets: ['{user}.*'] },
    { users: ['alice'], namespaces: ['ml'], secrets: ['model'], 'service-accounts': ['reader'] },
  ]
  const denial = (user: string, changes: ServiceDescription) =>
    findDenial(webOf(user, changes).effective, { namespace: 'default', access })
  const secret = (name: string): ServiceDescription => ({ secrets: [{ name }] })
  t.equal(denial('bob', {}), undefined)
  t.equal(denial('bob', secret('bob.db')), undefined)
  t.equal(denial('alice', { namespace: 'ml', 'service-account': 'reader', ...secret('model') }), undefined)
  const denied: [user: string, ServiceDescription, RegExp][] = [
    ['bob', secret('alice.db'), /^User bob may not use secrets\/alice.db in namespace default. An administrator/],
    ['alice.db', secret('alice.db.old'), /may not use secrets/],
    ['alice', secret('model'), /secrets\/model in namespace default/],
    ['alice', { namespace: 'ml', ...secret('alice.db') }, /in namespace ml/],
    ['bob', { namespace: 'ml' }, /may not use namespace ml/],
    ['kube-system', { namespace: '*' }, /may not use namespace kube-system/],
    ['alice', { namespace: 'ml/../other' }, /not a valid namespace/],
    ['alice', { namespace: 'ml', env: { WAITER_ENV_OWNER: 'bob' } }, /env of another user/],
    ['bob', { 'service-account': 'default' }, /service-accounts\/default/],
    ['bob', { 'config-maps': [{ name: 'bob.db' }] }, /config-maps\/bob.db/],
    ['bob', { tolerations: [{ key: 'reserved' }] }, /tolerations\/reserved/],
    ['bob', { 'pod-template': { metadata: { labels: { app: 'bank' } } } }, /labels\/app/],
    ['bob', { 'pod-template': { spec: { priorityClassName: 'high' } } }, /priority-classes\/high/],
    ['bob', { 'pod-template': { spec: { hostPID: true } } }, /hostPID is not allowed/],
  ]
  for (const [user, changes, message] of denied) t.match(denial(user, changes), message)
})

t.test('named namespaces need only the documented Role, and a missing one stops no other', async t => {
  const { cluster, lead } = await createWorld(t)
  const role: Record<string, string[]> = {
    replicasets: ['get', 'list', 'watch', 'create', 'patch', 'delete'],
    pods: ['list', 'watch', 'patch', 'delete'],
    log: ['get'],
    events: ['list'],
    leases: ['get', 'create', 'update'],
  }
  const token = cluster.addUser(
    'waiter',
    ({ verb, resource, subresource, namespace }) =>
      ['default', 'ml'].includes(namespace) && role[subresource || resource.plural]?.includes(verb) === true,
  )
  const kubeconfig = `${cluster.kubeconfigPath}-waiter`
  writeFileSync(kubeconfig, cluster.kubeconfig(token))
  cluster.createNamespace('ml')
  const options = { kubeconfig, access: [{ users: ['alice'], namespaces: ['ml', 'unbound'] }] }
  const hers = webOf('alice', { namespace: 'ml' })
  await (await lead(options)).start(hers, 2)
  const { scheduler, view, fence, kill } = await lead(options)
  const [adopted] = await view.untilHealthy(hers.id, 2)
  await scheduler.logs(adopted!, '')
  await kill(adopted!)
  t.equal(cluster.pods('ml').length, 1)
  await t.rejects(scheduler.create(webOf('alice', { namespace: 'unbound' }), 1, fence), {
    retryable: false,
    message: /cannot list resource "replicasets"/,
  })
  await t.rejects(scheduler.create(webOf('bob', { namespace: 'ml' }), 1, fence), { code: 'WTR_UNSUPPORTED_SERVICE' })
  await scheduler.delete(hers.id, fence)
  t.strictSame([cluster.replicaSets(), scheduler.outage()], [[], null])
})

t.test('with a pattern the whole cluster is watched, and copies in other namespaces are ignored', async t => {
  const { cluster, admin, lead } = await createWorld(t)
  for (const name of ['alice', 'bob']) cluster.createNamespace(name)
  const { start, view, scheduler, fence } = await lead({ access: [{ users: ['*'], namespaces: ['{user}'] }] })
  const [hers, his] = [webOf('alice', { namespace: 'alice' }), webOf('bob', { namespace: 'bob' })]
  await start(hers, 1)
  const { metadata, spec } = cluster.replicaSets()[0]!
  const idle = webOf('bob', { profile: 'in-the-default-namespace' })
  const claims = [hers, { ...his, id: idle.id }, { ...idle, effective: his.effective }, { ...his, core: null }]
  for (const [index, claim] of claims.entries()) {
    const annotations = { 'waiter/definition': JSON.stringify(claim) }
    await admin.call('POST', '/apis/apps/v1/namespaces/bob/replicasets', {
      metadata: { name: `copy-${index}`, labels: metadata.labels, annotations },
      spec,
    })
  }
  await cluster.until(() => cluster.pods('bob').filter(pod => pod.status.podIP).length === claims.length, 'the copies')
  await scheduler.scale(hers.id, 2, fence)
  await view.untilHealthy(hers.id, 2)
  t.strictSame([...view.services.keys()], [hers.id])
  t.strictSame(
    view.instances(hers.id).map(({ extra }) => extra['k8s/namespace']),
    ['alice', 'alice'],
  )
  t.strictSame(
    new Set(cluster.api.requests.filter(one => one.isWatch).map(one => one.url.split('?')[0])),
    new Set(['/api/v1/pods', '/apis/apps/v1/replicasets']),
  )
})

t.test('an edited definition cannot move a service to another user or namespace', async t => {
  const { cluster, admin, lead } = await createWorld(t)
  for (const name of ['alice', 'bob']) cluster.createNamespace(name)
  const { start, view, scheduler, fence } = await lead({ access: [{ users: ['*'], namespaces: ['{user}'] }] })
  const his = webOf('bob', { namespace: 'bob' })
  await start(his, 1)
  const path = `/apis/apps/v1/namespaces/bob/replicasets/${cluster.replicaSets()[0]?.metadata.name}`
  for (const edit of [
    { 'run-as-user': 'alice', namespace: 'alice' },
    { 'run-as-user': 'alice' },
    { namespace: undefined },
  ]) {
    const annotations = { 'waiter/definition': JSON.stringify({ ...his, effective: { ...his.effective, ...edit } }) }
    await admin.call('PATCH', path, { metadata: { annotations } }, { contentType: 'application/merge-patch+json' })
    await admin.call('DELETE', path)
    await view.until('nothing is requested', () => view.services.get(his.id)?.requested === 0)
    await scheduler.scale(his.id, 1, fence)
    await view.untilHealthy(his.id, 1)
    t.strictSame(
      cluster.replicaSets().map(({ metadata }) => [metadata.namespace, metadata.labels?.['waiter/user']]),
      [['bob', 'bob']],
    )
  }
})

t.test('pods that cannot start cause an error with the message from Kubernetes', async t => {
  const { admin, lead } = await createWorld(t)
  await admin.call('POST', `${DEFAULT}/resourcequotas`, { metadata: { name: 'q' }, spec: { hard: { cpu: '4' } } })
  const { scheduler, view, fence } = await lead({
    access: EVERYTHING,
    capacityWaitMs: 100,
    times: { upkeepMs: 20, eventsMs: 20 },
  })
  const cases: [id: string, ServiceDescription, code: string, RegExp][] = [
    ['image', { image: 'typo' }, 'image-pull-failed', /ErrImagePull: failed to pull and unpack image "typo"/],
    ['quota', { cpus: 8 }, 'quota-exceeded', /^FailedCreate: .*exceeded quota: q, requested: cpu=8/],
    ['gpu', { gpus: 1 }, 'unschedulable', /^Unschedulable: 0\/1 nodes are available: 1 Insufficient nvidia.com\/gpu/],
    ['account', { 'service-account': 'typo' }, 'pod-misconfigured', /serviceaccount "typo" not found/],
    ['env', { secrets: [{ name: 'db' }] }, 'pod-misconfigured', /^CreateContainerConfigError: secret "db" not found/],
    ['file', { secrets: [{ name: 'db', path: '/db' }] }, 'pod-misconfigured', /^FailedMount: .*secret "db" not found/],
  ]
  for (const [id, changes, code, message] of cases) {
    await scheduler.create(web(id, changes), 1, fence)
    t.match(await view.until(id, () => view.services.get(id)?.startError ?? false), { code, message })
  }
  await admin.call('POST', `${DEFAULT}/secrets`, { metadata: { name: 'db' } })
  for (const id of ['env', 'file']) {
    await view.untilHealthy(id, 1)
    t.has(view.services.get(id), { startError: null, startTrouble: null }, 'the error ends with its cause')
  }
})

t.test('the messages of Kubernetes tell which resources have run out, and where', async t => {
  const set = { namespace: 'team', definition: web('s', { 'node-selector': { zone: 'b', disk: 'ssd' } }) }
  const pending = (text: string) =>
    readPodTrouble({
      conditions: [{ type: 'PodScheduled', status: 'False', message: `0/3 nodes are available: ${text}` }],
    })
  const quota = (amounts: string) =>
    describeFailedCreate(`pods "s-x" is forbidden: exceeded quota: cpu, requested: ${amounts}, limited: ${amounts}`)
  const [preemption, notHelpful] = ['preemption: 0/3 nodes are available:', 'Preemption is not helpful for scheduling.']
  const [nodes, namespace] = ['nodes disk=ssd zone=b', 'namespace team']
  const cases = [
    [pending('1 Insufficient cpu, 2 Insufficient memory.'), nodes, ['cpus', 'mem']],
    [pending(`3 Insufficient cpu. ${preemption} 1 No preemption victims found, 2 ${notHelpful}`), nodes, ['cpus']],
    [pending(`3 Insufficient cpu. ${preemption} 3 ${notHelpful}`)],
    [pending('1 Insufficient nvidia.com/gpu, 2 Too many pods.'), nodes, ['gpus', 'instances']],
    [pending("3 node(s) didn't match Pod's node affinity/selector.")],
    [pending('3 Insufficient ephemeral-storage.')],
    [quota('limits.memory=1Gi,requests.cpu=1'), namespace, ['cpus', 'mem']],
    [quota('count/pods=1,requests.nvidia.com/gpu=1'), namespace, ['gpus', 'instances']],
    [quota('requests.ephemeral-storage=1Gi')],
  ] as const
  for (const [trouble, place, resources] of cases)
    t.strictSame(findNoRoom(trouble, set as never), place && { place, resources }, trouble?.message)
})

t.test('pods that have a node count as placed before they run', async t => {
  const images = { slow: { serve: () => () => undefined, startMs: 3_600_000 } }
  const { lead } = await createWorld(t, { images, nodes: [{ name: 'small', cpus: 2 }] })
  const { scheduler, view, fence } = await lead()
  await scheduler.create(web('s', { image: 'slow', cpus: 1 }), 3, fence)
  await view.until(
    'two pods to be placed',
    () => view.services.get('s')?.noRoom && view.services.get('s')?.placed === 2,
  )
  await scheduler.lower('s', 2, fence)
  await view.until('the third pod to go', () => view.services.get('s')?.noRoom === undefined)
  t.has(view.services.get('s'), { requested: 2, placed: 2 })
})

t.test('when a pod has gone, the controller is made to retry pods that a quota has refused', async t => {
  const { admin, cluster, lead } = await createWorld(t)
  await admin.call('POST', `${DEFAULT}/resourcequotas`, { metadata: { name: 'q' }, spec: { hard: { cpu: '4' } } })
  const { scheduler, view, fence, start } = await lead({ times: { upkeepMs: 20 } })
  await start(web('first'), 1)
  // It never fits, so the controller cannot succeed before the retry.
  await scheduler.create(web('second', { cpus: 8 }), 1, fence)
  await view.until('the refusal', () => view.services.get('second')?.noRoom)
  const retriedAt = () => cluster.replicaSets().find(({ metadata }) => metadata.annotations?.['waiter/retried-at'])
  t.equal(retriedAt(), undefined)
  await scheduler.delete('first', fence)
  t.equal((await cluster.until(retriedAt, 'the retry')).metadata.name, 'second')
})

t.test('a crashing init container is an error, and an outdated warning is not', async t => {
  const state = { waiting: { reason: 'CrashLoopBackOff', message: 'back-off 10s' } }
  t.strictSame(readPodTrouble({ initContainerStatuses: [{ name: 'init', state }] }), {
    code: 'init-container-failed',
    reason: 'Init:CrashLoopBackOff',
    message: 'Init:CrashLoopBackOff: back-off 10s',
  })
  const event = (resourceVersion: string, type: string, reason: string) => ({
    metadata: { name: '', uid: '', resourceVersion },
    type,
    reason,
  })
  t.equal(readEventTrouble([event('10', 'Normal', 'Pulling'), event('9', 'Warning', 'FailedMount')]), null)
})

t.test('a service waits for a new node, but not for quota', async t => {
  const { admin, cluster, lead } = await createWorld(t)
  await admin.call('POST', `${DEFAULT}/resourcequotas`, { metadata: { name: 'q' }, spec: { hard: { cpu: '4' } } })
  const { scheduler, view, fence } = await lead({ nodeWaitMs: 600_000 })
  await scheduler.create(web('large', { cpus: 8 }), 1, fence)
  t.match(await view.until('an error', () => view.services.get('large')?.startError ?? false), {
    code: 'quota-exceeded',
  })
  await scheduler.create(web('s', { gpus: 1 }), 1, fence)
  t.match(await view.until('a reason', () => view.services.get('s')?.startTrouble ?? false), {
    cause: 'unschedulable',
    message: /^Unschedulable/,
    advice: /^Lower gpus/,
  })
  t.equal(view.services.get('s')?.startError, null)
  cluster.addNode({ name: 'gpu', gpus: 1 })
  await view.untilHealthy('s', 1)
})

t.test('a restarted container and the replacement of an evicted pod are new instances', async t => {
  const { cluster, lead } = await createWorld(t)
  const { start, view } = await lead()
  const [first] = await start(web('s'), 1)
  cluster.killContainer(cluster.pods()[0]!, 'OOMKilled')
  t.has(await view.untilEnded('s', first!.instanceId), {
    state: 'failed',
    exitCode: 137,
    message: 'Exceeded allocated memory usage',
  })
  const [second] = await view.untilHealthy('s', 1)
  t.equal(second?.instanceId, first?.instanceId.replace(/0$/, '1'))
  cluster.evict(cluster.pods()[0]!, 'The node was low on resource: memory.')
  t.has(await view.untilEnded('s', second!.instanceId), {
    state: 'failed',
    message: 'Evicted: The node was low on resource: memory.',
  })
  t.not((await view.untilHealthy('s', 1))[0]?.host, first?.host)
})

t.test("a pod that has served does not wait for the kubelet's back-off", async t => {
  const { cluster, lead } = await createWorld(t, { timeScale: 1 })
  const { start, view } = await lead()
  const instances = [...(await start(web('s', { 'restart-backoff-factor': 1_000 }), 1))]
  for (let crashes = 0; crashes < 4; crashes++) {
    const [name] = podNamesOf(instances.slice(-1))
    cluster.killContainer(cluster.pods().find(pod => pod.metadata.name === name)!)
    await view.untilEnded('s', instances.at(-1)!.instanceId)
    instances.push(...(await view.untilHealthy('s', 1)))
  }
  t.equal(new Set(podNamesOf(instances)).size, 3, 'the kubelet restarts each pod once without a pause')
})

t.test('a crash loop shows its output, and logs belong to one run', async t => {
  const { lead } = await createWorld(t, { images: { shell: { command: [] } } })
  const { scheduler, view, fence } = await lead()
  // The second run waits, as a real back-off would: once the third one starts, nobody can copy the log of the first.
  const gate = `${t.testdir()}/gate`
  const pause = `[ $n = 2 ] && until [ -e '${gate}' ]; do sleep 0.02; done`
  const cmd = `echo >> runs; n=$(wc -l < runs); echo "run $n" >&2; ${pause}; [ $n -lt 3 ] && exit 3; exec sleep 600`
  await scheduler.create(web('s', { image: 'shell', cmd }), 1, fence)
  await view.until('the second run', () => view.instances('s').length === 2)
  await scheduler.readLog(view.inState('s', 'failed')[0]!, 'stdout', { offset: 0, length: 100 })
  writeFileSync(gate, '')
  await view.until('the third run', () => view.instances('s').length === 3)
  t.match(
    JSON.stringify(view.history),
    /"startTrouble":{"cause":"start-refused","message":"CrashLoopBackOff: back-off 10s/,
  )
  const [first, second] = view.inState('s', 'failed')
  t.has(first, { exitCode: 3, stderrTail: 'run 1\n' })
  const { content, size } = await scheduler.readLog(second!, 'stdout', { offset: 2, length: 3 })
  t.strictSame([Buffer.from(content).toString(), size], ['n 2', 6])
  const kept = await scheduler.readLog(first!, 'stdout', { offset: 0, length: 100 })
  t.equal(Buffer.from(kept.content).toString(), 'run 1\n', 'Kubernetes has no log of that run any more')
})
