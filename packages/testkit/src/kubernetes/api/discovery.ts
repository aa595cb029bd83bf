import { apiVersionOf, RESOURCES } from '../resources.ts'

/** The Kubernetes version that the fake API server imitates. */
const VERSION = { major: '1', minor: '34', gitVersion: 'v1.34.3', platform: 'linux/amd64' }

/** Serves the API discovery paths. Returns undefined for other paths. */
export function describeServer(pathname: string): object | string | undefined {
  if (pathname === '/version') return VERSION
  if (/^\/(healthz|livez|readyz)$/.test(pathname)) return 'ok'
  if (pathname === '/api') return { kind: 'APIVersions', versions: ['v1'] }
  if (pathname === '/apis') return { kind: 'APIGroupList', apiVersion: 'v1', groups: listGroups() }
  const groupVersion = /^\/(?:api|apis)\/(.+)$/.exec(pathname)?.[1]
  const resources = RESOURCES.filter(resource => apiVersionOf(resource) === groupVersion)
  if (resources.length === 0) return undefined
  return {
    kind: 'APIResourceList',
    apiVersion: 'v1',
    groupVersion,
    resources: resources.map(({ plural, kind, isNamespaced }) => ({
      name: plural,
      singularName: kind.toLowerCase(),
      namespaced: isNamespaced,
      kind,
      verbs: ['create', 'delete', 'deletecollection', 'get', 'list', 'patch', 'update', 'watch'],
      shortNames: SHORT_NAMES[plural] ?? [],
    })),
  }
}

const SHORT_NAMES: Readonly<Record<string, readonly string[]>> = {
  configmaps: ['cm'],
  events: ['ev'],
  namespaces: ['ns'],
  nodes: ['no'],
  pods: ['po'],
  replicasets: ['rs'],
  resourcequotas: ['quota'],
  serviceaccounts: ['sa'],
}

function listGroups(): object[] {
  const groups = new Map(RESOURCES.filter(({ group }) => group !== '').map(one => [one.group, one]))
  return [...groups.values()].map(one => {
    const version = { groupVersion: apiVersionOf(one), version: one.version }
    return { name: one.group, versions: [version], preferredVersion: version }
  })
}
