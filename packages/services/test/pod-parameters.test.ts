import {
  computeServiceId,
  createServicesConfig,
  createSimpleEntitlements,
  findExtraFieldProblem,
  findTokenKeyProblems,
  inspectPodParameters,
  type ServiceDescription,
} from '@waiter/services'
import t from 'tap'
import { hideEnv } from '../src/access/visible-env.ts'
import { validateDescription } from '../src/description/validate-description.ts'
import { redactEnv } from '../src/request/resolve-descriptor.ts'
import { complete, record, resolved } from './fixtures.ts'

const problemsOf = (template: object): string => inspectPodParameters({ 'pod-template': template }).problems.join('\n')

t.test('a template cannot reach the host or gain privileges', async t => {
  const volumes = ['hostPath', 'nfs', 'ephemeral'].map(kind => ({
    volumes: [{ name: 'v', [kind]: {} }],
  }))
  const containers = [
    { securityContext: { privileged: true } },
    { securityContext: { allowPrivilegeEscalation: true } },
    { securityContext: { capabilities: { add: ['SYS_ADMIN'] } } },
    { securityContext: { runAsNonRoot: false } },
    { ports: [{ containerPort: 80, hostPort: 80 }] },
    { volumeMounts: [{ name: 'v', mountPath: '/v', mountPropagation: 'Bidirectional' }] },
    { lifecycle: { postStart: { httpGet: {} } } },
    { resources: { limits: { 'nvidia.com/gpu': '1' } } },
    { livenessProbe: { httpGet: { host: 'elsewhere', port: 80 } } },
    { readinessProbe: { tcpSocket: { host: 'elsewhere', port: 80 } } },
  ].flatMap(more => [
    { containers: [{ name: 'app', ...more }] },
    { containers: [{ name: 'side', image: 'i', ...more }] },
    { initContainers: [{ name: 'init', image: 'i', ...more }] },
  ])
  const names = [
    'hostNetwork',
    'hostPID',
    'hostIPC',
    'nodeName',
    'serviceAccountName',
    'automountServiceAccountToken',
    'tolerations',
    'ephemeralContainers',
    'constructor',
    '__proto__',
  ]
  const others = [
    { securityContext: { seccompProfile: { type: 'Unconfined' } } },
    { containers: [{ name: 'app', image: 'other' }] },
    { containers: [{ name: 'app', resources: { limits: { memory: '1Ti' } } }] },
  ]
  for (const spec of [...volumes, ...containers, ...names.map(name => ({ [name]: true })), ...others])
    t.match(problemsOf({ spec }), /^pod-template\.spec\.\S+ is not allowed\. Allowed here: /, JSON.stringify(spec))
  for (const key of ['waiter/service-id', 'container.apparmor.security.beta.kubernetes.io/app'])
    t.match(problemsOf({ metadata: { annotations: { [key]: 'x' } } }), /is reserved/, key)
})

t.test('sidecars may have probes', async t => {
  const probes = {
    readinessProbe: { httpGet: { path: '/ready', port: 'admin' }, periodSeconds: 1 },
    startupProbe: { tcpSocket: { port: 5432 } },
    livenessProbe: { exec: { command: ['true'] } },
  }
  const side = { name: 'side', image: 'i', ...probes }
  t.equal(problemsOf({ spec: { containers: [side] } }), '')
  t.equal(problemsOf({ spec: { initContainers: [{ ...side, restartPolicy: 'Always' }] } }), '')
  t.match(problemsOf({ spec: { containers: [{ name: 'app', ...probes }] } }), /readinessProbe is not allowed/)
})

t.test('every way to name a secret needs a grant', async t => {
  const { problems, grants } = inspectPodParameters({
    secrets: [{ name: 'a' }],
    'pod-template': {
      spec: {
        containers: [{ name: 'app', env: [{ name: 'X', valueFrom: { secretKeyRef: { name: 'b', key: 'k' } } }] }],
        initContainers: [{ name: 'init', image: 'i', envFrom: [{ secretRef: { name: 'c' } }] }],
        imagePullSecrets: [{ name: 'd' }],
        volumes: [
          { name: 'v', secret: { secretName: 'e' } },
          { name: 'w', projected: { sources: [{ secret: { name: 'f' } }] } },
        ],
      },
    },
  })
  t.strictSame(problems, [])
  t.strictSame(
    grants.map(({ kind, name }) => `${kind} ${name}`).sort(),
    [...'abcdef'].map(name => `secrets ${name}`),
  )
})

const grantsOf = (description: ServiceDescription, extraPodFields: string[] = []): string[] => {
  const { problems, grants } = inspectPodParameters(description, { extraPodFields })
  return [...problems, ...new Set(grants.map(({ kind, name }) => `${kind} ${name}`))]
}
const withVolume = (volume: object) => ({ 'pod-template': { spec: { volumes: [{ name: 'v', ...volume }] } } })
const withApp = (app: object) => ({ 'pod-template': { spec: { containers: [{ name: 'app', ...app }] } } })
const refusalOf = (input: object, extraPodFields: string[] = []): string => {
  const config = createServicesConfig({ extraPodFields })
  const result = validateDescription({ ...input }, { config, missingRequiredAllowed: true })
  return result.ok ? '' : result.error.friendlyMessage
}

t.test('projected and CSI volumes need grants for what they name', async t => {
  const sources = [{ configMap: { name: 'c' } }, { serviceAccountToken: { path: 'token', audience: 'vault' } }]
  const projected = withVolume({ projected: { sources } })
  t.strictSame(grantsOf(projected), ['config-maps c', 'service-accounts default'])
  t.strictSame(grantsOf({ ...projected, 'service-account': 'shop' }), ['config-maps c', 'service-accounts shop'])
  const csi = { driver: 'secrets-store.csi.k8s.io', nodePublishSecretRef: { name: 's' }, volumeAttributes: { a: 'b' } }
  t.strictSame(grantsOf(withVolume({ csi })), ['csi-drivers secrets-store.csi.k8s.io', 'secrets s'])
})

t.test('a CPU limit may not be below the request', async t => {
  const limited = (cpu: unknown, cpus: number) => refusalOf({ cpus, ...withApp({ resources: { limits: { cpu } } }) })
  t.strictSame([limited('500m', 0.5), limited('1.1', 1.1), limited('2', 0.1)], ['', '', ''])
  t.match(limited('499m', 0.5), /limits.cpu of the container app in pod-template \(499m\) .* at least cpus \(0.5\)/)
  t.match(limited('0', 0.0001), /must be positive/)
  t.match(limited(2, 1), /limits.cpu must be a number of CPUs in quotes/)
})

t.test('an administrator can allow more fields', async t => {
  const nfs = withVolume({ nfs: { server: 'files', path: '/', readOnly: true } })
  t.match(refusalOf(nfs), /add spec.volumes.nfs to scheduler-config.kubernetes.extra-pod-fields/)
  t.match(refusalOf(nfs, ['spec.volumes']), /nfs is not allowed/, 'a parent opens nothing')
  t.equal(refusalOf(nfs, ['spec.volumes.nfs']), '')
  t.strictSame(findTokenKeyProblems(nfs), [], 'a client leaves the decision to the server')
  const gpu = withApp({
    resources: { limits: { 'amd.com/gpu': 1 } },
    securityContext: { capabilities: { add: ['X'] } },
  })
  const opened = ['spec.containers.resources.limits.amd.com/gpu', 'spec.containers.securityContext.capabilities.add']
  t.equal(refusalOf(gpu, opened), '')
  const deep = Array.from({ length: 20 }).reduce(inner => ({ inner }), 1)
  t.match(refusalOf(withVolume({ nfs: deep }), ['spec.volumes.nfs']), /nested too deeply/)
})

t.test('an extra field never opens Waiter’s own fields, or objects without a grant', async t => {
  const own: [string, ServiceDescription][] = [
    ['spec.serviceAccountName', { 'pod-template': { spec: { serviceAccountName: 'root' } } }],
    ['spec.serviceAccount', { 'pod-template': { spec: { serviceAccount: 'root' } } }],
    ['spec.tolerations', { 'pod-template': { spec: { tolerations: [] } } }],
    ['metadata.name', { 'pod-template': { metadata: { name: 'x' } as object } }],
    ['spec.containers.image', withApp({ image: 'other' })],
    ['spec.containers.resources.limits.memory', withApp({ resources: { limits: { memory: '1Ti' } } })],
    ['spec.containers.securityContext.privileged', withApp({ securityContext: { privileged: true } })],
    ['spec.containers.securityContext.runAsNonRoot', withApp({ securityContext: { runAsNonRoot: false } })],
    [
      'spec.containers.securityContext.seccompProfile.type',
      withApp({ securityContext: { seccompProfile: { type: 'Unconfined' } } }),
    ],
  ]
  for (const [field, description] of own) {
    t.type(findExtraFieldProblem(field), 'string', field)
    t.match(refusalOf(description, [field]), /is not allowed/, field)
  }
  const claim = (spec: object) => ({ volumeClaimTemplate: { spec } })
  const named: [string, object, string][] = [
    ['cephfs', { secretRef: { name: 's' } }, 'secrets s'],
    ['azureFile', { secretName: 's' }, 'secrets s'],
    ['ephemeral', claim({ dataSource: { kind: 'PersistentVolumeClaim', name: 'c' } }), 'volume-claims c'],
    [
      'ephemeral',
      claim({ dataSourceRef: { namespace: 'other' } }),
      'pod-template.spec.volumes[0].ephemeral.volumeClaimTemplate.spec.dataSourceRef.namespace is not allowed.',
    ],
  ]
  for (const [kind, value, expected] of named)
    t.strictSame(grantsOf(withVolume({ [kind]: value }), [`spec.volumes.${kind}`]), [expected])
})

t.test('a user who changes what another user’s token runs gets none of its secrets', async t => {
  const credentials: ServiceDescription = {
    env: { PASSWORD: 'hunter2' },
    secrets: [{ name: 'private' }],
    'config-maps': [{ name: 'private' }],
    'service-account': 'private',
    'pod-template': { spec: { imagePullSecrets: [{ name: 'private' }] } },
  }
  const tokens = {
    hers: record({ ...complete, ...credentials, 'permitted-user': '*' }),
    his: record({ owner: 'bob', 'run-as-user': 'bob', secrets: [{ name: 'his' }] }),
  }
  const coreOf = (requester: string, headers: Record<string, string>): ServiceDescription => {
    const named = Object.entries({ token: 'hers', ...headers }).map(([name, value]) => [`x-waiter-${name}`, value])
    return resolved({ tokens, entitlements: createSimpleEntitlements(), requester, with: Object.fromEntries(named) })
      .core
  }
  for (const headers of [
    { cmd: 'env' },
    { image: 'his' },
    { secrets: '[]' },
    { 'config-maps': '[{"name":"his"}]' },
    { 'service-account': 'his' },
    { 'pod-template': '{"spec":{"containers":[{"name":"side","image":"his"}]}}' },
    { 'pod-template': '{}' },
    { 'node-selector': '{"owner":"bob"}' },
    { token: 'hers,his' },
    { gpus: '1' },
  ])
    t.notMatch(JSON.stringify(coreOf('bob', headers)), /private|hunter2/, JSON.stringify(headers))
  t.strictSame(coreOf('bob', { token: 'hers,his' }).secrets, [{ name: 'his' }], 'he keeps his own')
  t.has(coreOf('bob', {}), credentials, 'the token itself has them')
  t.has(coreOf('alice', { cmd: 'env' }), credentials, 'the owner keeps them')
})

t.test('pod parameters affect the service id only if they are set', async t => {
  const core = { cmd: 'x', cpus: 1, mem: 1, 'run-as-user': 'a', version: '1' }
  t.equal(computeServiceId(core, ''), 'ecf31cc376ac07c94cc5fea2e060f213')
  const ids = ['a', 'b'].map(name => computeServiceId({ ...core, secrets: [{ name }] }, ''))
  t.not(ids[0], ids[1])
})

t.test('other users and error details do not see the variables of a sidecar', async t => {
  const sidecar = { name: 'side', image: 'proxy', env: [{ name: 'KEY', value: 'hunter3' }] }
  for (const hide of [hideEnv, redactEnv]) {
    const hidden = hide({ 'pod-template': { spec: { containers: [sidecar] } } })
    t.notMatch(JSON.stringify(hidden), /hunter3/)
    t.match(problemsOf(hidden['pod-template']), /<hidden>.* is not allowed/)
  }
})
