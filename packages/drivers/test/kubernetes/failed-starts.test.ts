import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import type { ContainerStatus } from '../../src/kubernetes/api/objects.ts'
import { createService } from '../../src/kubernetes/state/kube-service.ts'
import type { SetFacts } from '../../src/kubernetes/state/read-replica-set.ts'
import { judgeSidecar, readSidecarTrouble } from '../../src/kubernetes/state/sidecars.ts'
import { keepPullReason, toStartError } from '../../src/kubernetes/state/trouble.ts'
import { TIMES } from '../../src/kubernetes/times.ts'
import { listRetries, type RetriesOptions } from '../../src/kubernetes/write/retries.ts'

t.test('every other container must be ready, unless it has done its work', async t => {
  const exit = { terminated: { exitCode: 4 } }
  const done = { terminated: { exitCode: 0 } }
  const backOff = { state: { waiting: { reason: 'CrashLoopBackOff' } }, restartCount: 1 }
  const cases: [init: ContainerStatus[], others: ContainerStatus[], expected: string | undefined][] = [
    [[], [], undefined],
    [[{ name: 'setup', state: exit }], [{ name: 'injected', ready: true }], undefined],
    [[], [{ name: 'copies', state: done }], undefined],
    [[], [{ name: 'copies', ...backOff, lastState: done }], undefined],
    [[], [{ name: 'copies', state: exit, lastState: done }], 'null The container copies is not ready'],
    [[], [{ name: 'probed', state: done }], 'null The container probed is not ready'],
    [[{ name: 'native' }], [], 'null The container native is not ready'],
    [[], [{ name: 'injected', state: exit }], 'null The container injected is not ready'],
    [
      [{ name: 'native' }],
      [{ name: 'x', ...backOff, lastState: exit }],
      'sidecar-failed The container x has exited with code 4',
    ],
  ]
  for (const [initContainerStatuses, others, expected] of cases) {
    const trouble = readSidecarTrouble({
      metadata: { name: 'p', uid: 'p', resourceVersion: '1' },
      spec: {
        containers: [{ name: 'probed', readinessProbe: {} }],
        initContainers: [{ name: 'setup' }, { name: 'native', restartPolicy: 'Always' }],
      },
      status: { initContainerStatuses, containerStatuses: [{ name: 'app', ready: false }, ...others] },
    })
    t.equal(trouble ? `${trouble.code} ${trouble.message}` : undefined, expected)
  }
  const codeAfter = (ms: number, graceSecs: number) => judgeSidecar({ code: null, message: '' }, ms, graceSecs).code
  t.strictSame([codeAfter(29_999, 30), codeAfter(30_000, 30), codeAfter(1e9, 0)], [null, 'sidecar-failed', null])
})

t.test('the advice on a failed pull names its cause', async t => {
  const cases: [message: string, advice: RegExp][] = [
    ['failed to resolve reference "r.test/app:500": not found', /name and tag/],
    ['pull access denied, repository does not exist or may require authorization', /imagePullSecrets/],
    ['Head "https://r.test/v2/app/manifests/1": dial tcp: lookup r.test: no such host', /cannot reach/],
    ['failed to resolve "r.test/app@sha256:aa": unexpected status: 503 Service Unavailable', /cannot reach/],
    ['429 Too Many Requests', /Try again later/],
    ['failed to resolve reference "r.test/app@sha256:aa": not found', /change version/],
  ]
  for (const [message, advice] of cases) t.match(toStartError({ code: 'image-pull-failed', message })?.advice, advice)
  const failed = { code: 'image-pull-failed', reason: 'ErrImagePull', message: 'dial tcp' } as const
  t.equal(keepPullReason(failed, { ...failed, reason: 'ImagePullBackOff', message: 'Back-off pulling image' }), failed)
  t.equal(keepPullReason(failed, null), null)
})

t.test("retries follow Waiter's back-off, and need a request each", async t => {
  const set = { replicas: 1, trouble: { code: 'pod-misconfigured', message: '' } } as SetFacts
  const service = Object.assign(createService('s'), { set, definition: createExampleDefinition('s', '') })
  const use = { usedAtMs: 0 }
  let secs = 0
  const options = {
    cache: { services: new Map([['s', service]]), podGoneAtMs: Number.NEGATIVE_INFINITY },
    inventory: { services: new Map([['s', use]]) },
    clock: { nowMs: () => secs * 1000, wallMs: () => 0 },
    times: TIMES,
  } as unknown as RetriesOptions
  const retried: number[] = []
  for (; secs < 1_000; secs++) {
    if (secs < 200 || secs === 900) use.usedAtMs = secs * 1000
    if (listRetries(options).length > 0) retried.push(secs)
  }
  t.strictSame(retried, [1, 3, 7, 15, 31, 63, 123, 183, 243, 900])
})

t.test('a pod that no node takes gets advice on the parameter that is responsible', async t => {
  const selector = "2 node(s) didn't match Pod's node affinity/selector"
  const taint = '1 node(s) had untolerated taint {a: b}'
  const cases: [message: string, advice: RegExp][] = [
    [selector, /^Make node-selector.*labels\)\.$/],
    [`${taint}, ${selector}`, /^Make node-selector.*tolerations/],
    [`${selector}, 1 Insufficient memory`, /^Lower mem, /],
    ['1 Insufficient cpu, 1 Insufficient nvidia.com/gpu', /^Lower cpus and gpus, /],
    [taint, /^Check .*tolerations/],
  ]
  for (const [message, advice] of cases) t.match(toStartError({ code: 'unschedulable', message })?.advice, advice)
})
