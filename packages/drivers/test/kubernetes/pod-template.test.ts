import type { ServiceDescription } from '@waiter/services'
import t from 'tap'
import { findDenial } from '../../src/kubernetes/spec/access.ts'
import { createPodSpec } from '../../src/kubernetes/spec/pod-spec.ts'
import { describeFailedCreate, toStartError } from '../../src/kubernetes/state/trouble.ts'
import { web } from './world.ts'

const podOf = (description: ServiceDescription, requiresNonRoot = false) =>
  JSON.parse(
    JSON.stringify(
      createPodSpec(
        web('s', description),
        {
          defaultImage: undefined,
          requiresNonRoot,
          environmentFor: ({ effective }) => effective.env,
        },
        { ownerName: 's' },
      ),
    ),
  )

t.test('Waiter keeps the CPU limit and the stricter settings of a template', async t => {
  const securityContext = { runAsNonRoot: true, capabilities: { drop: ['ALL'], add: ['NET_BIND_SERVICE'] } }
  const app = { name: 'app', resources: { limits: { cpu: '2' } }, securityContext }
  const description = { 'pod-template': { spec: { securityContext: { runAsNonRoot: true }, containers: [app] } } }
  const pod = podOf(description)
  t.strictSame(pod.securityContext, { runAsNonRoot: true, seccompProfile: { type: 'RuntimeDefault' } })
  t.strictSame(pod.containers[0].resources.limits, { cpu: '2', memory: '256Mi' })
  t.strictSame(pod.containers[0].securityContext, {
    runAsNonRoot: true,
    allowPrivilegeEscalation: false,
    capabilities: { drop: ['ALL', 'NET_RAW'], add: ['NET_BIND_SERVICE'] },
  })
  t.strictSame(podOf(description, true).containers[0].securityContext.capabilities, securityContext.capabilities)
})

t.test('a variable with dots needs no shell', async t => {
  const [{ command, env }] = podOf({ env: { 'spring.profiles.active': 'prod' } }).containers
  t.strictSame([command, env], [undefined, [{ name: 'spring.profiles.active', value: 'prod' }]])
})

t.test('the driver checks extra fields against its own list', async t => {
  const { effective } = web('s', { 'pod-template': { spec: { schedulerName: 'batch' } } })
  const policy = { namespace: 'default', access: [] }
  t.match(findDenial(effective, policy), /schedulerName is not allowed/)
  t.equal(findDenial(effective, { ...policy, extraPodFields: ['spec.schedulerName'] }), undefined)
})

t.test('a refusal by a quota or a LimitRange names the field to set', async t => {
  const limit = 'resources.limits.cpu of the container app in pod-template'
  const rows: [message: string, advice: string][] = [
    ['is forbidden: failed quota: q: must specify limits.cpu for: app,waiter-release', `set ${limit}.`],
    [
      'is forbidden: failed quota: q: must specify limits.cpu for: app; requests.cpu for: side',
      `set ${limit}, and resources.requests.cpu of the container side in pod-template.`,
    ],
    ['is invalid: spec.containers[0].resources.requests: must be less than or equal to cpu limit of 500m', limit],
    ['is forbidden: maximum cpu usage per Container is 1, but limit is 2', limit],
    ['is forbidden: maximum memory usage per Pod is 1Gi, but limit is 2Gi', 'set mem.'],
    ['is forbidden: minimum cpu usage per Container is 200m, but request is 100m', 'set cpus.'],
    ['is forbidden: cpu max limit to request ratio per Container is 2, but provided ratio is 4.000000', limit],
    ['is forbidden: exceeded quota: q, requested: limits.cpu=2, used: limits.cpu=0, limited: limits.cpu=1', limit],
    ['is forbidden: exceeded quota: q, requested: pods=1, used: pods=1, limited: pods=1', 'Stop other services'],
  ]
  for (const [message, advice] of rows)
    t.match(toStartError(describeFailedCreate(`pods "s-1" ${message}`))?.advice, advice, message)
})
