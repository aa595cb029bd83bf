// Helpers for the tests in this folder. The tests run on the control plane of a test cluster, as its administrator.
import { randomBytes } from 'node:crypto'
import { isIPv6 } from 'node:net'
import { type CommandOptions, run } from '../support/namespaces/commands.ts'
import { assertInsideCluster } from './layout.ts'

export { pushImage } from './images/registry.ts'
export { IMAGES } from './images/test-images.ts'

assertInsideCluster()

export function kubectl(args: readonly string[], options?: CommandOptions): Promise<string> {
  return run('kubectl', args, options)
}

export function helm(args: readonly string[], options?: CommandOptions): Promise<string> {
  return run('helm', args, options)
}

/** Returns what `kubectl get ARGS` finds: an object, or a list with `items`. */
// biome-ignore lint/suspicious/noExplicitAny: a wrong guess about the shape fails the test.
export async function get(...args: readonly string[]): Promise<any> {
  return JSON.parse(await kubectl(['get', '--output=json', ...args]))
}

export async function apply(...items: readonly object[]): Promise<void> {
  await kubectl(['apply', '--filename=-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) })
}

export interface Namespace extends AsyncDisposable {
  readonly name: string
}

/** Creates a namespace `PREFIX-…` in which pods can start at once. Disposing of it does not wait for its pods. */
export async function createNamespace(
  prefix: string,
  security: 'baseline' | 'restricted' = 'baseline',
): Promise<Namespace> {
  const name = `${prefix}-${randomBytes(3).toString('hex')}`
  const labels = { 'pod-security.kubernetes.io/enforce': security }
  await apply({ apiVersion: 'v1', kind: 'Namespace', metadata: { name, labels } })
  await kubectl(['wait', `--namespace=${name}`, '--for=create', 'serviceaccount/default'])
  return {
    name,
    [Symbol.asyncDispose]: async () => void (await kubectl(['delete', 'namespace', name, '--wait=false'])),
  }
}

/** Gives the account `waiter` of the namespace `services` exactly the documented rights for objects, and all rights for pods. */
export function grantIn(namespace: string, services: string): object[] {
  const common = { apiVersion: 'rbac.authorization.k8s.io/v1', metadata: { name: 'waiter', namespace } }
  const rules = [
    { apiGroups: ['', 'apps', 'coordination.k8s.io', 'policy'], resources: ['*'], verbs: ['*'] },
    { apiGroups: ['waiter.internal'], resources: ['waitertokens'], verbs: ['list', 'watch'] },
    { apiGroups: ['waiter.internal'], resources: ['waitertokens/status'], verbs: ['patch'] },
  ]
  const subjects = [{ kind: 'ServiceAccount', name: 'waiter', namespace: services }]
  return [
    { ...common, kind: 'Role', rules },
    {
      ...common,
      kind: 'RoleBinding',
      subjects,
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name: 'waiter' },
    },
  ]
}

export interface InstalledWaiter {
  /** The routers' Service, at its cluster IP. Send `Host` or `x-waiter-token` to reach a service. */
  readonly routersUrl: string
  /** The routers' Service, by a name of the API. */
  readonly url: string
  /** The API key of `admin`. */
  readonly key: string
}

/** Finds an installation. `npm run test:cluster` has made the one in the namespace `waiter` before a test starts. */
export async function findWaiter(namespace = 'waiter'): Promise<InstalledWaiter> {
  const [service, secret] = (await get(`--namespace=${namespace}`, 'service/waiter', 'secret/waiter')).items
  const address: string = service.spec.clusterIP
  return {
    routersUrl: `http://${isIPv6(address) ? `[${address}]` : address}`,
    url: `http://waiter.${namespace}.svc.cluster.local`,
    key: Buffer.from(secret.data['admin-key'], 'base64').toString().trim(),
  }
}
