import { createServicesConfig, OBJECT_SPEC_KEYS, parseQuantity } from '@waiter/services'
import t from 'tap'
import { parse, parseAllDocuments } from 'yaml'
import { validateTokenBody } from '../../services/src/writes/validate-token-body.ts'
import { parseDurationSecs } from '../src/duration.ts'
import { convertService } from '../src/knative/convert-service.ts'
import { createCommandLine } from './support/command-line.ts'

const commandLine = createCommandLine('')
t.teardown(() => commandLine.remove())

/** A service as `kubectl get ksvc -o yaml` prints it, with what Knative fills in. */
const PRINTED = `
apiVersion: v1
kind: List
metadata: {resourceVersion: ""}
items:
- apiVersion: serving.knative.dev/v1
  kind: Service
  metadata:
    annotations:
      serving.knative.dev/creator: kubernetes-admin
      serving.knative.dev/lastModifier: kubernetes-admin
    creationTimestamp: "2026-03-01T12:00:00Z"
    generation: 3
    name: greeter
    namespace: shop
    resourceVersion: "52761"
    uid: 1f7c0a4e-98e7-4a0f-8f3f-5f1f0c0a9a11
  spec:
    template:
      metadata:
        creationTimestamp: null
      spec:
        containerConcurrency: 20
        containers:
        - image: registry.example.com/shop/greeter:2.4.1
          name: user-container
          env:
          - {name: TARGET, value: world}
          readinessProbe:
            successThreshold: 1
            tcpSocket: {port: 0}
          resources:
            limits: {cpu: "1", memory: 256Mi}
            requests: {cpu: 250m, memory: 128Mi}
        enableServiceLinks: false
        timeoutSeconds: 300
    traffic:
    - latestRevision: true
      percent: 100
  status:
    url: http://greeter.shop.example.com
    conditions: [{status: "True", type: Ready}]
- apiVersion: v1
  kind: ConfigMap
  metadata: {name: other}
`

const GREETER = {
  token: 'greeter',
  version: '2.4.1',
  image: 'registry.example.com/shop/greeter:2.4.1',
  env: { TARGET: 'world' },
  cpus: 0.25,
  mem: 256,
  'grace-period-secs': 600,
  'concurrency-level': 20,
  'scaling-policy': 'kpa',
  'socket-timeout-ms': 300_000,
  'pod-template': { spec: { containers: [{ name: 'app', resources: { limits: { cpu: '1' } } }] } },
}

t.test('import prints tokens, and reports unconverted fields', async t => {
  const printed = await commandLine.runHere(['import', commandLine.file('ksvc.yaml', PRINTED)])
  t.match(printed, { code: 0, stderr: 'waiter: 1 other object is left out: only Services of Knative are converted\n' })
  t.strictSame(parse(printed.stdout), GREETER)

  const named = await commandLine.runHere(['import', '-', '--domain', 'example.com', '--run-as-user', 'shop'], {
    stdin: PRINTED,
  })
  t.strictSame(parse(named.stdout), { ...GREETER, token: 'greeter.shop.example.com', 'run-as-user': 'shop' })

  const two = `${service('containers: [{image: a}]')}\n---\n${service('containers: [{image: b}]').replace('hello', 'other')}`
  const both = await commandLine.runHere(['import', '-'], { stdin: two })
  t.strictSame(
    parseAllDocuments(both.stdout).map(document => document.get('token')),
    ['hello', 'other'],
  )
  t.match(both.stderr, /^standard input:7: hello: cpu: there is none; `cpus` is 0.1 \(also in 1 other Service\)$/m)
  const lines = both.stderr.trim().split('\n')
  for (const remark of ['`cpus` is', '`mem` is', '0 is no limit', 'no logins', 'termination-grace-period-secs'])
    t.equal(lines.filter(line => line.includes(remark)).length, 1, `${remark}: printed once`)
})

t.test('import rejects invalid input, and prints no tokens', async t => {
  const rows: [string, string, RegExp][] = [
    ['nothing of Knative', 'apiVersion: v1\nkind: Service\n', /there is no Service of serving.knative.dev/],
    ['broken YAML', 'a: [', /^waiter: standard input:1: /],
    ['no map', 'text', /^waiter: standard input:1: an object of Kubernetes is a map/],
    [
      'a name twice',
      `${service('{}')}\n---\n${service('{}')}`,
      /hello is there twice, first in standard input:3; with --domain/,
    ],
    ['no name', service('{}').replace('name: hello', 'labels: {}'), /:3: .*name/],
  ]
  for (const [story, stdin, stderr] of rows)
    t.match(await commandLine.runHere(['import', '-'], { stdin }), { code: 1, stdout: '', stderr }, story)
})

/** A service with this specification of its pods, on line 7. */
function service(spec: string, annotations = '{}'): string {
  return `apiVersion: serving.knative.dev/v1
kind: Service
metadata: {name: hello}
spec:
  template:
    metadata: {annotations: ${annotations}}
    spec: ${spec.startsWith('{') ? spec : `{${spec}}`}
`
}

const SIZE = 'resources: {limits: {cpu: 1, memory: 64Mi}}'

t.test('converts Knative fields to token parameters', async t => {
  const rows: [string, string, string, object][] = [
    [
      'an image that listens to HTTP/2',
      `containers: [{ports: [{name: h2c}], ${SIZE}}]`,
      '{}',
      { 'backend-proto': 'h2c' },
    ],
    [
      'always some',
      `containers: [{${SIZE}}]`,
      '{autoscaling.knative.dev/min-scale: "3"}',
      { 'min-instances': 3, 'idle-timeout-mins': 0 },
    ],
    ['never too many', `containers: [{${SIZE}}]`, '{autoscaling.knative.dev/max-scale: "9"}', { 'max-instances': 9 }],
    [
      'to zero later',
      `containers: [{${SIZE}}]`,
      '{autoscaling.knative.dev/scale-to-zero-pod-retention-period: 10m}',
      { 'kpa-scale-to-zero-retention-secs': 600 },
    ],
    [
      'more room',
      `containerConcurrency: 10, containers: [{${SIZE}}]`,
      '{autoscaling.knative.dev/target-utilization-percentage: "80"}',
      { 'concurrency-level': 10, 'kpa-target-utilization-percentage': 80 },
    ],
    [
      'a target below the limit',
      `containerConcurrency: 10, containers: [{${SIZE}}]`,
      '{autoscaling.knative.dev/target: "8"}',
      { 'concurrency-level': 10, 'kpa-target': 8 },
    ],
    [
      'requests per second',
      `containers: [{${SIZE}}]`,
      '{autoscaling.knative.dev/metric: rps, autoscaling.knative.dev/target: "150", autoscaling.knative.dev/window: 2m}',
      { 'concurrency-level': 100, 'kpa-metric': 'rps', 'kpa-target': 150, 'kpa-window-secs': 120 },
    ],
    [
      'time',
      `timeoutSeconds: 60, responseStartTimeoutSeconds: 5, idleTimeoutSeconds: 20, containers: [{${SIZE}}]`,
      '{}',
      { 'socket-timeout-ms': 5_000, 'streaming-timeout-ms': 20_000 },
    ],
    [
      'a path for health',
      `containers: [{readinessProbe: {httpGet: {path: /healthz}}, livenessProbe: {httpGet: {path: /healthz}, periodSeconds: 20}, ${SIZE}}]`,
      '{}',
      { 'health-check-url': '/healthz', 'health-check-interval-secs': 20, 'health-check-max-consecutive-failures': 3 },
    ],
    [
      'a slow start',
      `containers: [{startupProbe: {tcpSocket: {}, periodSeconds: 5, failureThreshold: 60}, ${SIZE}}]`,
      '{}',
      { 'grace-period-secs': 300 },
    ],
    [
      'a deadline',
      `containers: [{${SIZE}}]`,
      '{serving.knative.dev/progress-deadline: 120s}',
      { 'grace-period-secs': 120 },
    ],
    [
      'a time-out of 0',
      `timeoutSeconds: 60, responseStartTimeoutSeconds: 0, terminationGracePeriodSeconds: 20, containers: [{${SIZE}}]`,
      '{}',
      { 'socket-timeout-ms': 60_000, 'termination-grace-period-secs': 20 },
    ],
    [
      'a probe of the serving port',
      `containers: [{ports: [{containerPort: 80}], readinessProbe: {httpGet: {path: /a, port: 80}}, ${SIZE}}]`,
      '{}',
      { 'health-check-url': '/a' },
    ],
  ]
  for (const [story, spec, annotations, expected] of rows) {
    const { body, notes } = convertService(parse(service(spec, annotations)))
    t.match(body, expected, story)
    const others = notes.filter(({ message }) => !/0 is no limit|add `always-on/.test(message))
    t.strictSame(others, [], `${story}: nothing is left out`)
  }
})

t.test('reports fields without a counterpart', async t => {
  const rows: [string, string, string, RegExp][] = [
    [
      'another metric',
      `containers: [{${SIZE}}]`,
      '{autoscaling.knative.dev/metric: cpu, autoscaling.knative.dev/target: "150"}',
      /knative.dev\/metric: Waiter scales by requests/,
    ],
    ['no limit', `containers: [{${SIZE}}]`, '{}', /containerConcurrency: 0 is no limit, .* it is 100/],
    [
      'a name that Waiter uses',
      `containers: [{env: [{name: PORT0, value: "1"}], ${SIZE}}]`,
      '{}',
      /name: PORT0 is left out: .*reserved/,
    ],
    [
      'a probe by command',
      `containers: [{readinessProbe: {exec: {command: [ls]}}, ${SIZE}}]`,
      '{}',
      /exec: Waiter asks by HTTP/,
    ],
    [
      'another path',
      `containers: [{readinessProbe: {httpGet: {path: /a}}, livenessProbe: {httpGet: {path: /b}}, ${SIZE}}]`,
      '{}',
      /path: Waiter asks one path, and that is \/a/,
    ],
    ['no size', 'containers: [{image: a}]', '{}', /memory: there is none; `mem` is 512/],
    [
      'an amount that is none',
      'containers: [{resources: {limits: {memory: much}}}]',
      '{}',
      /memory: "much" is no amount/,
    ],
    [
      'a setting of the autoscaler',
      `containers: [{${SIZE}}]`,
      '{autoscaling.knative.dev/target-burst-capacity: "10"}',
      /target-burst-capacity: Waiter has no parameter/,
    ],
    ['a minimum', 'containers: [{}]', '{autoscaling.knative.dev/min-scale: "1"}', /min-scale: .*`always-on: true`/],
    ['another autoscaler', 'containers: [{}]', '{autoscaling.knative.dev/class: keda}', /class: Waiter scales by/],
    ['a long delay', 'containers: [{}]', '{autoscaling.knative.dev/scale-down-delay: 1h}', /raise `idle-timeout-mins`/],
    ['a setting of Cloud Run', 'containers: [{}]', '{run.googleapis.com/sandbox: gvisor}', /sandbox: Waiter has no/],
    ['a key of Waiter', 'containers: [{}]', '{waiter/service-id: x}', /service-id: `pod-template` does not allow/],
    ['no memory limit', 'containers: [{resources: {requests: {memory: 1Gi}}}]', '{}', /`mem` is also the limit/],
    ['a sidecar without a limit', 'containers: [{}, {image: b}]', '{}', /without a memory limit gets/],
    ['a variable of Knative', 'containers: [{args: ["$(K_SERVICE)"]}]', '{}', /args uses \$\(K_SERVICE\)/],
    ['a slow probe', 'containers: [{readinessProbe: {timeoutSeconds: 9}}]', '{}', /timeoutSeconds: Waiter waits 5 s/],
    ['a late probe', 'containers: [{readinessProbe: {initialDelaySeconds: 9}}]', '{}', /as soon as a check passes/],
    ['a frequent probe', 'containers: [{livenessProbe: {periodSeconds: 1}}]', '{}', /periodSeconds: .* 1 becomes 5/],
    ['another port', 'containers: [{readinessProbe: {tcpSocket: {port: 9}}}]', '{}', /port: Waiter asks the port/],
    ['a long shutdown', 'terminationGracePeriodSeconds: 900', '{}', /900 becomes 300/],
    ['no API token', 'serviceAccountName: a, automountServiceAccountToken: false', '{}', /mounts the API token/],
    [
      'one container as root',
      'securityContext: {runAsNonRoot: true}, containers: [{securityContext: {runAsNonRoot: false}}]',
      '{}',
      /containers\[0\]: it may not run as root/,
    ],
    ['a wrong kind', `containers: {image: a}`, '{}', /containers: it must be a list/],
  ]
  for (const [story, spec, annotations, expected] of rows) {
    const { notes } = convertService(parse(service(spec, annotations)))
    t.match(notes.map(({ message }) => message).join('\n'), expected, story)
  }
})

t.test('fields of the pod become pod parameters, and forbidden ones are left out one by one', async t => {
  const stdin = service(`containerConcurrency: 1, serviceAccountName: reader, hostNetwork: true,
      nodeSelector: {pool: gpu}, tolerations: [{key: spot, operator: Exists}], imagePullSecrets: [{name: registry}],
      volumes: [{name: site, configMap: {name: site}}, {name: host, hostPath: {path: /srv}}],
      initContainers: [{name: migrate, image: c}],
      containers: [
        {image: b, env: [{name: A, value: a}], readinessProbe: {tcpSocket: {port: 1}}},
        {image: a, args: [--fast], ports: [{containerPort: 80}], envFrom: [{secretRef: {name: shop}}],
         env: [{name: B, value: b}, {name: KEY, valueFrom: {secretKeyRef: {name: db, key: k}}}],
         resources: {limits: {cpu: 1, memory: 64Mi, nvidia.com/gpu: "2"}},
         securityContext: {runAsUser: 7, privileged: true},
         volumeMounts: [{name: site, mountPath: /site}, {name: host, mountPath: /host}]}]`)
  const { stdout, stderr } = await commandLine.runHere(['import', '-', '--accept-loss'], { stdin })
  const token = parse(stdout)
  t.strictSame(token.env, { B: 'b', PORT: '80' })
  t.has(token, {
    image: 'a',
    gpus: 2,
    'service-account': 'reader',
    'node-selector': { pool: 'gpu' },
    tolerations: [{ key: 'spot', operator: 'Exists' }],
  })
  t.strictSame(token['pod-template'].spec, {
    imagePullSecrets: [{ name: 'registry' }],
    volumes: [{ name: 'site', configMap: { name: 'site' } }],
    initContainers: [{ name: 'migrate', image: 'c' }],
    containers: [
      {
        name: 'app',
        args: ['--fast'],
        env: [{ name: 'KEY', valueFrom: { secretKeyRef: { name: 'db', key: 'k' } } }],
        envFrom: [{ secretRef: { name: 'shop' } }],
        resources: { limits: { cpu: '1' } },
        securityContext: { runAsUser: 7 },
        volumeMounts: [{ name: 'site', mountPath: '/site' }],
      },
      { name: 'sidecar-1', image: 'b', env: [{ name: 'A', value: 'a' }], readinessProbe: { tcpSocket: { port: 1 } } },
    ],
  })
  const reported = Array.from(stderr.matchAll(/hello: (\S+):/g), ([, field]) => field)
  t.strictSame(reported, ['volumes[1]', 'hostNetwork', 'volumeMounts[1]', 'privileged', 'resources', 'spec'])
  t.match(stderr, /must grant .*secrets db.*service-accounts reader.*`namespace: default`/)
})

t.test('variables keep the values that Kubernetes gives them', async t => {
  const secret = { valueFrom: { secretKeyRef: { name: 'db', key: 'k' } } }
  const rows: [story: string, given: [string, string | object][], env: object | undefined, template?: object[]][] = [
    [
      'an earlier value',
      [
        ['A', 'db'],
        ['B', 'x://$(A)/$(A)'],
      ],
      { A: 'db', B: 'x://db/db' },
    ],
    [
      'escapes',
      [
        ['A', '$$(B) $$ $A $('],
        ['B', '$(A)'],
      ],
      { A: '$(B) $ $A $(', B: '$(B) $ $A $(' },
    ],
    [
      'a later value',
      [
        ['A', '$(B)'],
        ['B', 'b'],
      ],
      { B: 'b' },
      [{ name: 'A', value: '$(B)' }],
    ],
    [
      'a Secret',
      [
        ['A', 'a$'],
        ['KEY', secret],
        ['URL', '$(A):$(KEY)'],
      ],
      { A: 'a$' },
      [
        { name: 'KEY', ...secret },
        { name: 'URL', value: 'a$$:$(KEY)' },
      ],
    ],
    [
      'the same name twice',
      [
        ['A', 'a'],
        ['A', secret],
      ],
      undefined,
      [{ name: 'A', ...secret }],
    ],
    [
      'unusual names',
      [
        ['a.b', '1'],
        ['a-b', '$'],
      ],
      { 'a.b': '1' },
      [{ name: 'a-b', value: '$$' }],
    ],
  ]
  for (const [story, given, env, template] of rows) {
    const variables = given.map(([name, value]) => (typeof value === 'string' ? { name, value } : { name, ...value }))
    const { body } = convertService(parse(service(`containers: [{env: ${JSON.stringify(variables)}}]`)))
    const expected = template && { spec: { containers: [{ name: 'app', env: template }] } }
    t.strictSame([body.env, body['pod-template']], [env, expected], story)
  }
})

t.test('the pod template keeps the command, limits, labels, annotations and security settings', async t => {
  const limit = { name: 'N', valueFrom: { resourceFieldRef: { containerName: 'web', resource: 'limits.cpu' } } }
  const document = parse(
    service(
      `hostUsers: false, containers: [
        {name: web, command: [/shop], args: ["$(PORT)"], env: [${JSON.stringify(limit)}],
         resources: {limits: {cpu: 1.5, memory: 1Gi, ephemeral-storage: 1Gi}},
         securityContext: {runAsNonRoot: true, capabilities: {drop: [ALL], add: [SYS_TIME]}}},
        {name: proxy, image: b, resources: {limits: {cpu: 1, memory: 1Gi}}}]`,
      '{prometheus.io/scrape: "true", autoscaling.knative.dev/max-scale: "2", client.knative.dev/user-image: a}',
    ),
  )
  const labels = { team: 'shop', 'sidecar.istio.io/inject': 'true' }
  document.spec.template.metadata.labels = labels
  const { body, notes } = convertService(document)
  t.strictSame([body.cmd, body.metadata], [undefined, { team: 'shop' }])
  t.strictSame(body['pod-template'], {
    metadata: { labels, annotations: { 'prometheus.io/scrape': 'true' } },
    spec: {
      hostUsers: false,
      containers: [
        {
          name: 'app',
          command: ['/shop'],
          args: ['$(PORT)'],
          env: [{ name: 'N', valueFrom: { resourceFieldRef: { containerName: 'app', resource: 'limits.cpu' } } }],
          resources: { limits: { cpu: '1500m', 'ephemeral-storage': '1Gi' } },
          securityContext: { runAsNonRoot: true, capabilities: { drop: ['ALL'] } },
        },
        { name: 'proxy', image: 'b', resources: { limits: { cpu: '1', memory: '1Gi' } } },
      ],
    },
  })
  t.strictSame(
    notes.filter(({ kind }) => kind === 'loss').map(({ path }) => path.at(-1)),
    ['add'],
    'only the added capability is lost',
  )
})

t.test('import --objects prints WaiterToken objects', async t => {
  const printed = await commandLine.runHere(['import', '-', '--objects', '--domain', 'example.com'], { stdin: PRINTED })
  const { token: _, version: __, ...spec } = GREETER
  t.strictSame(parse(printed.stdout), {
    apiVersion: 'waiter.internal/v1alpha1',
    kind: 'WaiterToken',
    metadata: { name: 'greeter', namespace: 'shop' },
    spec: { ...spec, hosts: ['greeter.shop.example.com'] },
  })
  const stdin = service(
    'priorityClassName: high, serviceAccountName: a, containers: [{image: a, envFrom: [{secretRef: {name: s}}]}]',
    '{autoscaling.knative.dev/min-scale: "1"}',
  ).replace('name: hello', 'name: hello, labels: {app.kubernetes.io/name: shop}')
  const { stdout, stderr } = await commandLine.runHere(['import', '-', '--objects'], { stdin })
  const object = parse(stdout)
  t.strictSame(object.metadata, { name: 'hello', labels: { 'app.kubernetes.io/name': 'shop' } })
  t.strictSame(
    Object.keys(object.spec).filter(key => !OBJECT_SPEC_KEYS.includes(key)),
    [],
  )
  t.match(stderr, /must grant priority-classes high in \S+ to the user 'namespace default'$/m)
  t.notMatch(stderr, /always-on|default namespace/)
  const refused: [args: string[], stdin: string, code: number, RegExp][] = [
    [['--run-as-user', 'a'], stdin, 2, /--run-as-user does not go with --objects/],
    [[], stdin.replace('hello', 'a.b'), 1, /:3: name: it must begin with a letter/],
    [[], service('containers: [{}]'), 1, /:3: an object needs an image/],
  ]
  for (const [args, stdin, code, stderr] of refused)
    t.match(await commandLine.runHere(['import', '-', '--objects', ...args], { stdin }), { code, stdout: '', stderr })
})

t.test('a cluster-local Service stays internal, also with --public', async t => {
  for (const key of ['networking.knative.dev/visibility', 'serving.knative.dev/visibility']) {
    const stdin = service('containers: [{image: a}]').replace(
      'name: hello',
      `name: hello, labels: {${key}: cluster-local}`,
    )
    const args = ['import', '-', '--objects', '--domain', 'example.com', '--public']
    const { stdout, stderr } = await commandLine.runHere(args, { stdin })
    const { internal, hosts, authentication } = parse(stdout).spec
    t.strictSame([internal, hosts, authentication], [true, undefined, 'disabled'], key)
    t.notMatch(stderr, /no logins|is lost/)
    const named = await commandLine.runHere(['import', '-', '--domain', 'example.com', '--run-as-user', 'a'], { stdin })
    t.has(parse(named.stdout), {
      token: 'hello.default.example.com',
      internal: true,
      hosts: ['hello.default.internal'],
    })
    const plain = await commandLine.runHere(['import', '-', '--accept-loss'], { stdin })
    t.equal(parse(plain.stdout).internal, undefined)
    t.match(plain.stderr, /To make it internal, add --run-as-user/)
  }
})

t.test('--public gives tokens that Waiter accepts without logins', async t => {
  const { stdout } = await commandLine.runHere(['import', '-', '--public', '--run-as-user', 'shop'], { stdin: PRINTED })
  const { token: _, ...body } = parse(stdout)
  t.has(body, { authentication: 'disabled', 'permitted-user': '*' })
  t.ok(validateTokenBody(body, createServicesConfig()).ok)
  t.match(await commandLine.runHere(['import', '-', '--public'], { stdin: PRINTED }), { code: 2, stdout: '' })
})

t.test('losses are listed apart from remarks, and fail the import unless they are accepted', async t => {
  const stdin = service('hostNetwork: true, serviceAccountName: a, containers: [{image: a}]')
  const { code, stderr } = await commandLine.runHere(['import', '-', '--accept-loss'], { stdin })
  t.equal(code, 0)
  t.match(stderr, /^waiter: this behaviour is lost:\n.*hostNetwork.*\nwaiter: remarks:\n(.*\n)*.*must grant/)
  const strict = await commandLine.runHere(['import', '-'], { stdin })
  t.match(strict, { code: 1, stderr: /hostNetwork.*\nwaiter: nothing was converted/ })
  t.equal(strict.stdout, '', 'a pipeline applies nothing')
  t.equal((await commandLine.runHere(['import', '-', '--fail-on-loss'], { stdin: PRINTED })).code, 0)
})

t.test('converts traffic rules for the newest and the previous version', async t => {
  const split = parse(service(`containers: [{${SIZE}}]`))
  split.spec.traffic = [
    { latestRevision: true, percent: 10 },
    { revisionName: 'hello-00001', percent: 90 },
    { latestRevision: true, tag: 'next' },
  ]
  const { body, notes } = convertService(split)
  t.match(body, { 'traffic-split': { percent: 10 } })
  t.match(
    notes.map(({ message }) => message),
    [/^container/, /^revisionName: .* hello-00001/, /^tag: write the token/],
  )
  split.spec.template.metadata.name = 'hello-00001'
  t.equal(convertService(split).body['traffic-split'], undefined, 'the revision of the file is the newest')
})

t.test('the tags of traffic become the tags of an object', async t => {
  const traffic = [
    { latestRevision: true, percent: 100, tag: 'current' },
    { revisionName: 'hello-00001', tag: 'old' },
  ]
  const tagged = parse(service('containers: [{image: a}]'))
  tagged.spec.traffic = traffic
  const { stdout, stderr } = await commandLine.runHere(['import', '-', '--objects', '--accept-loss'], {
    stdin: JSON.stringify(tagged),
  })
  const { spec } = parse(stdout)
  t.strictSame(spec.tags, [{ name: 'current' }, { name: 'old', version: 'hello-00001' }])
  t.equal(spec['traffic-split'], undefined)
  t.match(stderr, /the file does not say what hello-00001 runs/)
})

t.test('parses Kubernetes quantities and durations', async t => {
  const amounts: [string, number | undefined][] = [
    ...([
      ['100m', 0.1],
      ['1.5', 1.5],
      ['1e3', 1_000],
      ['64Mi', 67_108_864],
      ['2G', 2e9],
    ] as const),
    ...([
      ['', undefined],
      ['Mi', undefined],
      ['1 Mi', undefined],
      ['1constructor', undefined],
    ] as const),
  ]
  for (const [text, amount] of amounts) t.equal(parseQuantity(text), amount, text)
  for (const [text, seconds] of [
    ['90s', 90],
    ['1h2m3s', 3_723],
    ['1.5m', 90],
    ['', undefined],
    ['90', undefined],
  ] as const)
    t.equal(parseDurationSecs(text), seconds, text)
})
