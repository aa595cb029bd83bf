import t from 'tap'
import { ApiError } from '../../src/kubernetes/api/api-error.ts'
import type { LimitRange } from '../../src/kubernetes/api/objects.ts'
import { allowsNamespace } from '../../src/kubernetes/spec/access.ts'
import { fitOwnContainers } from '../../src/kubernetes/spec/fit-limit-ranges.ts'
import { describeFailedCreate, toStartError } from '../../src/kubernetes/state/trouble.ts'
import { limitRefusalMs, readRefusal } from '../../src/kubernetes/tasks/pod-refusals.ts'
import { createWorld, PODS, web } from './world.ts'

t.test("only Waiter's own containers are fitted to a LimitRange", async t => {
  const resources = { requests: { cpu: '50m', memory: '64Mi' }, limits: { memory: '128Mi' } }
  const spec = { containers: ['waiter-task', 'app'].map(name => ({ name, resources })) }
  for (const [rule, cpu, memory, limit] of [
    [{}, '50m', '64Mi', '128Mi'],
    [{ min: { cpu: '0.1', memory: '1Gi' } }, '0.1', '1Gi', '1Gi'],
    [{ max: { memory: '100M' }, default: { cpu: '20m' } }, '20m', '64Mi', '100M'],
    [{ maxLimitRequestRatio: { cpu: '3', memory: '1' }, default: { cpu: '1' } }, '334m', '128Mi', '128Mi'],
    [{ type: 'Pod', min: { cpu: '1' } }, '50m', '64Mi', '128Mi'],
  ] as const) {
    const range: LimitRange = { spec: { limits: [{ type: 'Container', ...rule }] } }
    const fitted = fitOwnContainers(spec, [range]).containers?.map(one => one.resources)
    t.strictSame(fitted, [{ requests: { cpu, memory }, limits: { memory: limit } }, resources])
  }
})

t.test('the advice for a task names no key that only instances have', async t => {
  const quota = describeFailedCreate('exceeded quota: q, requested: memory=1Gi,pods=1, used: cpu=1')
  t.equal(toStartError(quota, 'task')?.advice, 'Lower mem, stop other services, or ask for a larger quota.')
  const nodes = { code: 'unschedulable', message: '1 Insufficient cpu' } as const
  t.equal(toStartError(nodes, 'task')?.advice, 'Lower cpus, stop other services, or add nodes.')
})

t.test('a task waits only briefly for a quota while its site is down', async t => {
  const step = { definition: web('s'), command: 'true', timeMsMax: 1 }
  const command = { ...step, client: { user: 'alice' } }
  const single = { ...step, definition: web('s', { 'single-instance': true }) }
  const minutes = [step, single, command, { ...command, isExclusive: true }].map(one => limitRefusalMs(one) / 60_000)
  t.strictSame(minutes, [10, 1, 10, 1])
})

t.test('a refusal is final if the pod can never fit, if a right is missing, or if the wait is over', async t => {
  const refuse = (message: string) => new ApiError(message, { httpStatus: 403 })
  const quota = (memory: string) =>
    refuse(`exceeded quota: q, requested: cpu=500m,memory=${memory}, used: cpu=1,memory=1Gi, limited: cpu=1,memory=1Gi`)
  const errors = [quota('1024Mi'), quota('1025Mi'), refuse('User "waiter" cannot create resource "pods"')]
  t.strictSame(
    errors.map(error => readRefusal(error, false).canPass),
    [true, false, false],
  )
  const outage = new ApiError('no leader', { httpStatus: 500 })
  t.throws(() => readRefusal(outage, false))
  for (const error of [outage, quota('1Mi')]) t.equal(readRefusal(error, true).canPass, false)
})

t.test('a namespace is allowed if any user or object may use it', async t => {
  const access = [
    { users: ['*'], namespaces: ['team-*', 'u-{user}-dev'] },
    { users: ['al'], namespaces: ['{user}'] },
  ]
  const policy = { namespace: 'main', objectNamespaces: ['objects'], access }
  const allowed = ['main', 'objects', 'team-a', 'u-bo-dev', 'al']
  t.strictSame(
    [...allowed, 'bo', 'u-bo', 'kube-system'].filter(name => allowsNamespace(name, policy)),
    allowed,
  )
})

t.test('an instance waits without an error for the quota that a finished step still has', async t => {
  const { cluster, admin, lead } = await createWorld(t, {
    images: { step: { command: ['true'] }, keeper: 'no-process' },
  })
  const quota = { metadata: { name: 'q' }, spec: { hard: { pods: '1' } } }
  await admin.call('POST', '/api/v1/namespaces/default/resourcequotas', quota)
  await admin.call('POST', PODS, {
    metadata: { name: 'step', labels: { 'waiter/cluster': 'waiter', 'waiter/task': 'step' } },
    spec: {
      restartPolicy: 'Never',
      containers: [
        { name: 'app', image: 'step' },
        { name: 'waiter-task', image: 'keeper' },
      ],
    },
  })
  await cluster.until(
    () => cluster.pods()[0]?.status.containerStatuses?.[0]?.state?.terminated !== undefined,
    'its end',
  )
  const { scheduler, view, fence } = await lead({ times: { upkeepMs: 20 } })
  await scheduler.create(web('s'), 1, fence)
  await view.until('the wait', () => view.services.get('s')?.startTrouble?.message.includes('exceeded quota'))
  t.equal(view.services.get('s')?.startError, null)
  await admin.call('DELETE', `${PODS}/step`)
  await view.untilHealthy('s', 1)
})
