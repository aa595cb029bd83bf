// Traefik as a pod in front of the installed Waiter. The chart's values and Traefik's settings are those of the manual.
import { readFileSync } from 'node:fs'
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import { type RequestOptions, request } from 'node:https'
import type { LookupFunction } from 'node:net'
import { text } from 'node:stream/consumers'
import { eventually, makeCertificate } from '@waiter/testkit'
import { parse } from 'yaml'
import { findProgram } from '../support/namespaces/commands.ts'
import { copyProgram, createLayer } from '../support/namespaces/layers.ts'
import { apply, createNamespace, get, helm, IMAGES, kubectl, pushImage } from './fixture.ts'
import { untilSettled } from './installation.ts'
import { REGISTRY } from './layout.ts'

const MANUAL = 'docs/operations/kubernetes-ingress.md'
const IMAGE = `${REGISTRY}/traefik:v3`
const PORT = 8443
const REQUEST_MS_MAX = 180_000
const RBAC = 'rbac.authorization.k8s.io'

export const LACKS_TRAEFIK: string | false = findProgram('traefik') === undefined && 'not installed: traefik'

export interface Answer {
  readonly status: number | undefined
  readonly headers: IncomingHttpHeaders
  readonly text: string
}

export interface Ingress extends AsyncDisposable {
  /** The address of Traefik's pod. Clients connect to it directly, so that kube-proxy does not replace their address. */
  readonly address: string
  /** With these options, a client reaches Traefik by any host name, and verifies the certificate of the Ingress. */
  readonly tls: { readonly ca: string; readonly port: number; readonly lookup: LookupFunction }
  ask(url: string, options?: RequestOptions, body?: string): Promise<Answer>
}

/** The first call in a cluster changes Waiter's configuration, which restarts its pods. */
export async function openIngress(): Promise<Ingress> {
  const blocks = [...readFileSync(MANUAL, 'utf8').matchAll(/^```yaml\n(.*?)^```/gms)].map(([, block]) => parse(block!))
  const [values, { entryPoints }, grpc] = blocks
  Object.assign(values.ingress, grpc.ingress)
  const [{ secretName, hosts }] = values.ingress.tls
  const { cert, key } = await makeCertificate({ names: hosts })
  await apply({
    ...{ apiVersion: 'v1', kind: 'Secret', metadata: { name: secretName, namespace: 'waiter' } },
    ...{ type: 'kubernetes.io/tls', stringData: { 'tls.crt': cert, 'tls.key': key } },
  })
  await using stack = new AsyncDisposableStack()
  const namespace = stack.use(await createNamespace('traefik'))
  const [address] = await Promise.all([startTraefik(namespace.name, entryPoints), changeValues(values)])
  const lookup: LookupFunction = (_, { all }, callback) => callback(null, all ? [{ address, family: 4 }] : address, 4)
  const tls = { ca: cert, port: PORT, lookup }
  const ask: Ingress['ask'] = (url, options, body) => send(url, { ...tls, ...options }, body)
  const isRouted = async () => (await ask(`https://${hosts[0]}/status`)).status === 200 || undefined
  await eventually(isRouted, 'Traefik to serve the Ingress', { everyMs: 500, timeoutMs: 60_000 })
  const opened = stack.move()
  return { address, tls, ask, [Symbol.asyncDispose]: () => opened.disposeAsync() }
}

/** Runs `helm upgrade`, and keeps all other values. */
export async function changeValues(values: object): Promise<void> {
  const upgrade = 'upgrade waiter deploy/helm/waiter --namespace=waiter --reuse-values --values=- --wait --timeout=280s'
  await helm(upgrade.split(' '), { input: JSON.stringify(values) })
  await untilSettled()
}

async function send(url: string, options: RequestOptions, body?: string): Promise<Answer> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const signal = AbortSignal.timeout(REQUEST_MS_MAX)
    request(url, { agent: false, signal, ...options }, resolve)
      .on('error', reject)
      .end(body)
  })
  return { status: response.statusCode, headers: response.headers, text: await text(response) }
}

/** Returns the address of the pod. */
async function startTraefik(namespace: string, entryPoints: object): Promise<string> {
  const layer = await createLayer(root => copyProgram('traefik', root, 'traefik'))
  // The program needs the dynamic loader of the base image, although `ldd` does not list it.
  await pushImage(IMAGE, { from: IMAGES.pause, layers: [layer] })
  const metadata = { name: 'traefik', namespace }
  const settings = { entryPoints, providers: { kubernetesIngress: {} }, global: { checkNewVersion: false } }
  const container = {
    ...{ name: 'traefik', image: IMAGE, command: ['/traefik'], resources: { requests: { cpu: '100m' } } },
    volumeMounts: [{ name: 'settings', mountPath: '/etc/traefik' }],
  }
  const spec = { containers: [container], volumes: [{ name: 'settings', configMap: { name: 'traefik' } }] }
  await apply(
    ...describeController(namespace),
    { apiVersion: 'v1', kind: 'ConfigMap', metadata, data: { 'traefik.yaml': JSON.stringify(settings) } },
    { apiVersion: 'v1', kind: 'Pod', metadata, spec },
  )
  const pod = [`--namespace=${namespace}`, 'pod/traefik']
  await kubectl(['wait', ...pod, '--for=condition=Ready', '--timeout=120s'])
  return (await get(...pod)).status.podIP
}

function describeController(namespace: string): object[] {
  const metadata = { name: 'traefik' }
  const rule = {
    apiGroups: ['', 'discovery.k8s.io', 'networking.k8s.io'],
    resources: ['services', 'secrets', 'nodes', 'endpointslices', 'ingresses', 'ingressclasses'],
    verbs: ['get', 'list', 'watch'],
  }
  const spec = { controller: 'traefik.io/ingress-controller' }
  return [
    { apiVersion: 'networking.k8s.io/v1', kind: 'IngressClass', metadata, spec },
    { apiVersion: `${RBAC}/v1`, kind: 'ClusterRole', metadata, rules: [rule] },
    {
      ...{ apiVersion: `${RBAC}/v1`, kind: 'ClusterRoleBinding', metadata: { name: namespace } },
      roleRef: { apiGroup: RBAC, kind: 'ClusterRole', ...metadata },
      subjects: [{ kind: 'ServiceAccount', name: 'default', namespace }],
    },
  ]
}
