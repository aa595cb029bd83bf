/** Renders the Helm chart and the kustomization without a cluster. `test/cluster` installs them. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { parse } from 'yaml'
import { apiKeyList } from '../../../packages/server/src/config/api-keys-schema.ts'
import { accessFileContent, kubernetesAccess } from '../../../packages/server/src/config/kubernetes-access-schema.ts'
import { loadSettings } from '../../../packages/server/src/config/load-settings.ts'
import { missing, runProgram } from '../../support/programs.ts'
import { type Manifest, parseManifests, readManifest } from './manifests.ts'
import { CHART, find, podsOf, render, template } from './render-chart.ts'

const DIGEST = 'a'.repeat(64)
const skip = missing('helm', 'kubectl')

t.test('the kustomize files match the chart', { skip }, async t => {
  const { code, stderr } = await runProgram(process.execPath, ['scripts/generate-manifests.ts', '--check'])
  t.strictSame([code, stderr], [0, ''])
})

t.test('the chart installs the alerts, with links to the given address', { skip }, async t => {
  const objects = await render({
    serviceMonitor: { enabled: true, apiKeySecret: 'login' },
    prometheusRule: { enabled: true, docsUrl: 'https://example.com/manual/' },
  })
  const rules = readFileSync('deploy/grafana/alerts.yaml', 'utf8')
  t.strictSame(
    find(objects, 'PrometheusRule', 'waiter').spec,
    parse(rules.replaceAll('url: docs/', 'url: https://example.com/manual/')),
  )
  const [{ authorization }] = find(objects, 'ServiceMonitor', 'waiter').spec.endpoints
  t.strictSame(authorization, { credentials: { name: 'login', key: 'key' } })
})

t.test('the component prometheus scrapes as in 0.2.0, so that its series keep their labels', async t => {
  const read = (name: string) => parse(readFileSync(`deploy/kubernetes/prometheus/${name}.yaml`, 'utf8'))
  t.strictSame(read('kustomization').resources, ['service-monitor.yaml'])
  const authorization = { credentials: { name: read('kustomization').secretGenerator[0].name, key: 'key' } }
  t.strictSame(read('service-monitor').spec, {
    selector: { matchLabels: { 'app.kubernetes.io/name': 'waiter' } },
    endpoints: [{ port: 'http', path: '/metrics', params: { format: ['prometheus'] }, authorization }],
  })
})

t.test('the chart asks for the decisions that a pod cannot ask for', { skip }, async t => {
  const login = (keys: object) => ({ config: { 'authenticator-config': keys } })
  const serviceMonitor = { enabled: true }
  const users = [{ name: 'ada@example.com', sha256: DIGEST }]
  const jwt = { issuer: 'https://login.example.com' }
  const rows: [values: object, refusal: RegExp][] = [
    [{ serviceMonitor }, /serviceMonitor\.apiKeySecret.*public-metrics=true/],
    [{ serviceMonitor, ...login({ 'public-metrics': true }) }, /^$/],
    [
      { serviceMonitor: { enabled: true, apiKeySecret: 'key' }, config: { 'server-options': { 'ssl-port': 9443 } } },
      /plain HTTP/,
    ],
    [{ users }, /trusted-domain=/],
    [login({ 'trusted-domain': 'example.com', jwt }), /subject-regex: .*@\(example\[\.\]com\)/],
    [login({ 'trusted-domain': 'example.com', jwt: { ...jwt, 'subject-regex': '.+' } }), /^$/],
    [login({ kind: 'trusted-header' }), /trusted-domain=/],
    [{ users, ...login({ kind: 'trusted-header', 'trusted-domain': 'none' }) }, /^$/],
  ]
  for (const [values, refusal] of rows)
    t.match((await template(values, { args: ['--is-upgrade'] })).stderr, refusal, JSON.stringify(values))
})

t.test('the chart has the version of Waiter, and its schema has all grants', async t => {
  const { version } = JSON.parse(readFileSync('package.json', 'utf8'))
  t.has(parse(readFileSync(`${CHART}/Chart.yaml`, 'utf8')), { version, appVersion: version })
  const { access } = JSON.parse(readFileSync(`${CHART}/values.schema.json`, 'utf8')).properties
  t.strictSame(Object.keys(access.items.properties).sort(), Object.keys(kubernetesAccess.unwrap().element.shape).sort())
})

t.test(
  'users, grants and namespaces change no pod, and each namespace gets only the rights it needs',
  { skip },
  async t => {
    const access = [
      { users: ['alice'], namespaces: ['ml'], secrets: ['db'] },
      { users: ['namespace team'], namespaces: ['team'], tolerations: ['gpu'] },
    ]
    const users = [{ name: 'alice', sha256: DIGEST }]
    const [plain, objects] = await Promise.all([render({}), render({ users, access, objectNamespaces: ['team'] })])
    t.strictSame(podsOf(objects), podsOf(plain))
    const keys = parse(atob(find(objects, 'Secret', 'waiter-users').data['users.yaml']))
    t.strictSame(apiKeyList.parse(keys), [{ user: 'alice', sha256: DIGEST }])
    const lists = parse(find(objects, 'ConfigMap', 'waiter-access').data['access.yaml'])
    t.strictSame(accessFileContent.parse(lists), { access, objectNamespaces: ['team'] })

    const common = [
      'replicasets',
      'pods',
      'pods/log',
      'events',
      'pods/resize',
      'limitranges',
      'persistentvolumeclaims',
      'pods',
    ]
    for (const [namespace, more] of Object.entries({
      'edge-services': ['secrets', 'leases'],
      team: ['secrets', 'services', 'waitertokens', 'waitertokens/status'],
      ml: ['secrets'],
    })) {
      const there = objects.filter(({ metadata }) => metadata.namespace === namespace)
      t.strictSame(there.map(({ kind }) => kind).sort(), ['NetworkPolicy', 'Role', 'RoleBinding'], namespace)
      t.strictSame(find(there, 'NetworkPolicy', 'waiter-instances').metadata.annotations, {
        'helm.sh/resource-policy': 'keep',
      })
      const resources = find(there, 'Role', 'waiter-control').rules.flatMap((rule: Manifest) => rule.resources)
      t.strictSame(resources.sort(), [...common, ...more].sort())
      t.equal(find(there, 'RoleBinding', 'waiter-control').subjects[0].namespace, 'edge')
    }
    t.has(find(objects, 'Role', 'waiter-dns-names').metadata, { namespace: 'edge-tokens' })
    t.ok(find(objects, 'Namespace', 'edge-tokens'))
    t.equal(find(objects, 'ClusterRoleBinding', ''), undefined)
    t.notMatch(
      JSON.stringify(objects),
      /waiter\.waiter\b|waiter-services|waiter-tokens|"namespace":"waiter"/,
      'no namespace is fixed',
    )
  },
)

t.test('the other values reach the pods and the configuration', { skip }, async t => {
  const placement = { nodeSelector: { pool: 'system' }, tolerations: [{ key: 'system', operator: 'Exists' }] }
  const [plain, objects] = await Promise.all([
    render({}),
    render({
      image: { repository: 'registry.example.com/waiter', tag: 20261226, digest: `sha256:${DIGEST}` },
      imagePullSecrets: [{ name: 'registry' }],
      access: [{ users: ['*'], namespaces: ['team-*'] }],
      config: { 'shutdown-grace-ms': 3_600_000, 'authenticator-config': { 'public-metrics': false } },
      standbyMem: 2_000_000,
      clusterDomain: 'example.internal',
      control: { ...placement, bootstrap: false, storage: { className: 'fast' } },
      router: { ...placement, volume: { ephemeral: { volumeClaimTemplate: {} } } },
      hosts: { api: ['waiter.example.com'], services: ['*.apps.example.com'] },
      ingress: { enabled: true },
      httpRoute: { enabled: true, parentRefs: [{ name: 'public' }, { group: '', kind: 'Service', name: 'mesh' }] },
    }),
  ])
  t.equal(podsOf(objects).length, 3)
  for (const { spec } of podsOf(objects)) {
    t.has(spec, { ...placement, imagePullSecrets: [{ name: 'registry' }] })
    t.equal(spec.containers[0].image, `registry.example.com/waiter:20261226@sha256:${DIGEST}`)
  }
  const control = find(objects, 'StatefulSet', 'waiter-control').spec
  t.strictNotSame(control.template.metadata, find(plain, 'StatefulSet', 'waiter-control').spec.template.metadata)
  t.not(find(objects, 'Job', '').metadata.name, find(plain, 'Job', '').metadata.name)
  t.equal(control.template.spec.terminationGracePeriodSeconds, 3_640)
  t.equal(control.volumeClaimTemplates[0].spec.storageClassName, 'fast')
  t.notMatch(JSON.stringify(podsOf(objects)), /--bootstrap|emptyDir/)
  t.equal(find(objects, 'ClusterRoleBinding', '').roleRef.name, 'edge:waiter-control')

  const hosts = ['waiter.example.com', '*.apps.example.com']
  t.strictSame(
    find(objects, 'Ingress', '').spec.rules.map((rule: Manifest) => rule.host),
    hosts,
  )
  t.strictSame(find(objects, 'HTTPRoute', '').spec.hostnames, hosts)
  t.strictSame(find(objects, 'HTTPRoute', '').spec.parentRefs, [
    { group: 'gateway.networking.k8s.io', kind: 'Gateway', name: 'public' },
    { group: '', kind: 'Service', name: 'mesh' },
  ])

  const file = join(t.testdir(), 'waiter.yaml')
  writeFileSync(file, find(objects, 'ConfigMap', 'waiter-config').data['waiter.yaml'])
  const settings = loadSettings(file)
  t.has(settings['authenticator-config'], { kind: 'api-keys', 'public-metrics': false })
  t.equal(settings['shutdown-grace-ms'], 3_600_000)
  t.equal(settings.scaling['standby-mem'], 2_000_000)
  t.equal(settings.hostname[0], 'waiter.example.com')
  t.ok(settings.hostname.includes('waiter.edge.svc.example.internal'))
})

t.test('pods join as many control nodes as there are, and three if the value is missing', { skip }, async t => {
  for (const [replicas, expected] of [
    [1, 1],
    [null, 3],
  ] as const) {
    const objects = await render({ control: { replicas } })
    t.equal(find(objects, 'StatefulSet', 'waiter-control').spec.replicas, expected)
    t.equal(JSON.stringify(find(objects, 'Deployment', 'waiter-router')).match(/--join=/g)?.length, expected)
  }
})

t.test('a router that never listens is restarted while Helm still waits', { skip }, async t => {
  const objects = await render({})
  const probeOf = (kind: string) => find(objects, kind, '').spec.template.spec.containers[0].startupProbe
  const { tcpSocket, periodSeconds, failureThreshold } = probeOf('Deployment')
  t.strictSame([tcpSocket, periodSeconds * failureThreshold], [{ port: 'http' }, 180])
  t.equal(probeOf('StatefulSet'), undefined, 'a control node may take any time to read its log')
})

t.test('a frozen router leaves the Service within 20 s, a busy one stays, and no probe restarts either', async t => {
  for (const name of ['router', 'control']) {
    const [pod] = podsOf(parseManifests(readFileSync(`deploy/kubernetes/base/${name}.yaml`, 'utf8')))
    const { readinessProbe, livenessProbe } = pod.spec.containers[0]
    t.equal(livenessProbe, undefined)
    if (name === 'control') continue
    const { periodSeconds, timeoutSeconds, failureThreshold } = readinessProbe
    t.ok(periodSeconds + failureThreshold * Math.max(periodSeconds, timeoutSeconds) < 20)
    t.ok(timeoutSeconds >= 10, 'a slow answer is enough')
  }
})

t.test('pods prefer different zones and nodes, unless the values place them', { skip }, async t => {
  const nodeAffinity = { preferredDuringSchedulingIgnoredDuringExecution: [] }
  const podAntiAffinity = { requiredDuringSchedulingIgnoredDuringExecution: [] }
  const apart = (component: string) => {
    const labelSelector = { matchLabels: { 'app.kubernetes.io/component': component } }
    const podAffinityTerm = { topologyKey: 'topology.kubernetes.io/zone', labelSelector }
    return { podAntiAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, podAffinityTerm }] } }
  }
  const placementOf = async (values: object) => {
    const objects = await render(values)
    return ['StatefulSet', 'Deployment'].map(kind => {
      const { affinity, topologySpreadConstraints } = find(objects, kind, '').spec.template.spec
      return [affinity, topologySpreadConstraints.map(({ topologyKey }: Manifest) => topologyKey)]
    })
  }
  const byNode = ['kubernetes.io/hostname']
  t.strictSame(await placementOf({ router: { affinity: { nodeAffinity } } }), [
    [apart('control'), byNode],
    [{ nodeAffinity, ...apart('router') }, byNode],
  ])
  const control = { topologySpreadConstraints: [{ topologyKey: 'rack' }] }
  t.strictSame(await placementOf({ control, router: { affinity: { podAntiAffinity } } }), [
    [undefined, ['rack']],
    [{ podAntiAffinity }, byNode],
  ])
})

t.test('the manual, the autoscaler and the alert agree on when to add routers', async t => {
  const page = readFileSync('docs/operations/sizing.md', 'utf8')
  const [, query, cores] = /```promql\n(.+) > ([\d.]+)\n/.exec(page) ?? []
  const routers = parseManifests(readFileSync('deploy/kubernetes/base/router.yaml', 'utf8'))
  t.strictSame(find(routers, 'HorizontalPodAutoscaler', '').spec.metrics, [
    {
      type: 'Resource',
      resource: { name: 'cpu', target: { type: 'AverageValue', averageValue: `${Number(cores) * 1_000}m` } },
    },
  ])
  t.equal(parse(readFileSync('deploy/kubernetes/waiter.yaml', 'utf8')).workers, 1, 'a pod is one router process')
  const { expr } = parse(readFileSync('deploy/grafana/alerts.yaml', 'utf8'))
    .groups.flatMap(({ rules }: Manifest) => rules)
    .find(({ alert }: Manifest) => alert === 'WaiterRoutersBusy')
  const [alertQuery, alertCores] = expr.trim().split(' > ')
  t.equal(alertQuery, query)
  const AUTOSCALER_TOLERANCE = 1.1
  t.ok(Number(alertCores) > Number(cores) * AUTOSCALER_TOLERANCE, 'the alert is quiet while the autoscaler keeps up')
  for (const text of [page, readFileSync('docs/operations/alerts.md', 'utf8')])
    t.match(text, `more than ${alertCores} of a core`)
})

t.test('every way from outside leads to the public port, and DNS names to the first one', { skip }, async t => {
  const objects = await render({
    hosts: { api: ['waiter.example.com'] },
    ingress: { enabled: true },
    service: { type: 'NodePort' },
  })
  const serviceOf = (name: string) => objects.find(one => one.kind === 'Service' && one.metadata.name === name).spec
  const envOf = (kind: string, name: string): string =>
    find(objects, kind, '').spec.template.spec.containers[0].env.find((one: Manifest) => one.name === name).value
  const outside = serviceOf(find(objects, 'Ingress', '').spec.rules[0].http.paths[0].backend.service.name)
  t.equal(outside.type, 'NodePort')
  t.strictSame(outside.ports, [{ name: 'http', port: 80, targetPort: 'http' }])
  const { ports } = find(objects, 'Deployment', '').spec.template.spec.containers[0]
  t.equal(
    String(ports.find(({ name }: Manifest) => name === 'http').containerPort),
    envOf('Deployment', 'WAITER_PUBLIC_PORT'),
  )
  const inside = serviceOf(envOf('StatefulSet', 'WAITER_SCHEDULER_CONFIG__KUBERNETES__DNS_SERVICE'))
  t.strictSame([inside.type, inside.ports[0].targetPort], [undefined, 9091])
})

t.test('gRPC hosts get their own Ingress and Service, which lead to the public port', { skip }, async t => {
  const renderWith = (grpc: object | null) =>
    render({ hosts: { api: ['example.com'] }, ingress: { enabled: true, annotations: { a: '1', b: '1' }, grpc } })
  const objects = await renderWith({
    hosts: ['*.example.com'],
    annotations: { b: '2' },
    serviceAnnotations: { c: '3' },
  })
  const [ingress, service] = ['Ingress', 'Service'].map(kind => find(objects, kind, 'waiter-grpc'))
  t.strictSame([ingress.metadata.annotations, service.metadata.annotations], [{ a: '1', b: '2' }, { c: '3' }])
  const [{ host, http }] = ingress.spec.rules
  t.strictSame([host, http.paths[0].backend.service.name], ['*.example.com', 'waiter-grpc'])
  t.strictSame(service.spec.ports, [{ name: 'http', port: 80, targetPort: 'http' }])
  t.strictSame(
    objects.filter(({ metadata }) => metadata.name !== 'waiter-grpc'),
    await renderWith(null),
    'nothing else changes, and the values of an earlier chart may lack the key',
  )
})

t.test('an existing Secret replaces the Job and its rights', { skip }, async t => {
  const objects = await render({ existingSecret: 'mine' })
  t.strictSame(
    objects.filter(({ metadata }) => metadata.name.includes('create-secret')),
    [],
  )
  for (const { spec } of podsOf(objects))
    t.equal(spec.volumes.find(({ name }: Manifest) => name === 'secret').secret.secretName, 'mine')
})

t.test('the chart refuses values that cannot work', { skip }, async t => {
  for (const [values, message] of [
    [{ objectNamespace: ['team'] }, /objectNamespace/],
    [{ users: [{ name: 'alice', sha256: 'a password' }] }, /sha256/],
    [{ objectNamespaces: ['edge'] }, /cannot run in Waiter's own namespace edge/],
    [{ access: [{ users: ['alice'], namespaces: ['edge'] }] }, /cannot run in Waiter's own namespace edge/],
    [{ objectNamespaces: ['edge-services'] }, /All users share the namespace edge-services/],
    [{ config: { 'scheduler-config': { kubernetes: { 'object-namespaces': [] } } } }, /Set the value objectNamespaces/],
    [{ objectNamespaces: ['edge-tokens'] }, /No pods may run in the namespace edge-tokens/],
    [{ ingress: { enabled: true } }, /Set hosts\.api or hosts\.services/],
    [{ router: { readinessProbe: { periodSeconds: 0 } } }, /periodSeconds/],
    [{ backendConfig: { enabled: true, spec: { healthCheck: { checkIntervalSec: 5 } } } }, /Set both timeoutSec and/],
    [{ httpRoute: { enabled: true }, hosts: { api: ['waiter.example.com'] } }, /Set httpRoute\.parentRefs/],
  ] as const) {
    const { code, stderr } = await template(values)
    t.match(code === 0 ? 'accepted' : stderr, message)
  }
})

t.test(
  'the files of the kustomization are valid, and only the configuration has a name that changes',
  { skip },
  async t => {
    const objects = parseManifests((await runProgram('kubectl', ['kustomize', 'deploy/kubernetes'])).stdout)
    const [access, users] = [find(objects, 'ConfigMap', 'waiter-access'), find(objects, 'Secret', 'waiter-users')]
    t.strictSame([access.metadata.name, users.metadata.name], ['waiter-access', 'waiter-users'])
    t.match(find(objects, 'ConfigMap', 'waiter-config').metadata.name, /^waiter-config-\w+$/)
    t.strictSame(accessFileContent.parse(parse(access.data['access.yaml'])), { access: [], objectNamespaces: [] })
    t.strictSame(apiKeyList.parse(parse(atob(users.data['users.yaml']))), [])
  },
)

t.test('the fields that Kubernetes does not let change are those of 0.2.0', async t => {
  const selectorOf = (component: string) => ({ matchLabels: { 'app.kubernetes.io/component': component } })
  const { selector, serviceName, podManagementPolicy, volumeClaimTemplates } = readManifest(
    'control.yaml',
    'StatefulSet',
  ).spec
  t.strictSame([selector, serviceName, podManagementPolicy], [selectorOf('control'), 'waiter-control', 'Parallel'])
  t.strictSame(volumeClaimTemplates, [
    {
      metadata: { name: 'data', labels: { 'app.kubernetes.io/name': 'waiter' } },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '5Gi' } } },
    },
  ])
  t.strictSame(readManifest('router.yaml', 'Deployment').spec.selector, selectorOf('router'))
})

t.test('kustomize changes the image of an object, and the names that it refers to', { skip }, async t => {
  const specOf = (tag: string, secret: string, map: string, prefix: string) => {
    const container = {
      name: 'side',
      image: `shop:${tag}`,
      env: [{ valueFrom: { secretKeyRef: { name: secret } } }, { valueFrom: { configMapKeyRef: { name: map } } }],
      envFrom: [{ secretRef: { name: secret } }, { configMapRef: { name: map } }],
    }
    const volumes = [
      { secret: { secretName: secret } },
      { configMap: { name: map } },
      { projected: { sources: [{ secret: { name: secret } }, { configMap: { name: map } }] } },
      { csi: { nodePublishSecretRef: { name: secret } } },
      { persistentVolumeClaim: { claimName: `${prefix}data` } },
    ]
    const pod = { containers: [container], initContainers: [container], imagePullSecrets: [{ name: secret }], volumes }
    const names = { secrets: [{ name: secret }], 'config-maps': [{ name: map }], 'service-account': `${prefix}reader` }
    return { image: `shop:${tag}`, ...names, 'pod-template': { spec: pod } }
  }
  const items = [
    {
      apiVersion: 'waiter.internal/v1alpha1',
      kind: 'WaiterToken',
      metadata: { name: 'shop' },
      spec: specOf('1', 'db', 'site', ''),
    },
    { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'data' } },
    { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'reader' } },
  ]
  const directory = t.testdir({
    'kustomizeconfig.yaml': readFileSync('deploy/kubernetes/kustomizeconfig.yaml'),
    'objects.yaml': items.map(item => JSON.stringify(item)).join('\n---\n'),
    'kustomization.yaml': JSON.stringify({
      configurations: ['kustomizeconfig.yaml'],
      resources: ['objects.yaml'],
      namePrefix: 'test-',
      images: [{ name: 'shop', newTag: '2' }],
      secretGenerator: [{ name: 'db', literals: ['a=b'] }],
      configMapGenerator: [{ name: 'site', literals: ['a=b'] }],
    }),
  })
  const objects = parseManifests((await runProgram('kubectl', ['kustomize', directory])).stdout)
  const [secret, map] = [find(objects, 'Secret', 'test-db-'), find(objects, 'ConfigMap', 'test-site-')]
  t.strictSame(find(objects, 'WaiterToken', '').spec, specOf('2', secret.metadata.name, map.metadata.name, 'test-'))
})
