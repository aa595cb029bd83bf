import type { RouterService, ServicesConfig } from '../config.ts'
import { OBJECT_NAME, type ObjectName, objectNameOf } from '../tokens/object-names.ts'
import { foldHost, hostKey } from '../values/host-names.ts'

const HTTP_PORT = 80
const DOMAIN_DEFAULT = 'cluster.local'

type Config = Pick<ServicesConfig, 'routerService'>

/**
 * Returns the Kubernetes Service that gives a token its DNS name. The token of an object has it in the object's
 * namespace, and any other token in `dns-namespace`. Undefined if DNS names are off, or no Service can have the name.
 */
export function serviceNameOf(token: string, owner: string, { routerService }: Config): ObjectName | undefined {
  if (routerService?.tokenNamespace === undefined) return undefined
  const service = objectNameOf(token, owner) ?? { name: token, namespace: routerService.tokenNamespace }
  // Kubernetes has the same rule for the names of Services.
  return OBJECT_NAME.test(service.name) ? service : undefined
}

/** Lists the host names by which pods of any namespace reach a Service, from the shortest to the full one. */
export function hostsOfService({ name, namespace }: ObjectName, domain: string): readonly [string, string, string] {
  return [`${name}.${namespace}`, `${name}.${namespace}.svc`, `${name}.${namespace}.svc.${domain}`]
}

/** Lists the DNS names of a token in the Kubernetes cluster, with the full name last. */
export function clusterHostsOf(token: string, owner: string, config: Config): readonly string[] {
  const service = serviceNameOf(token, owner, config)
  return service && config.routerService ? hostsOfService(service, config.routerService.domain) : []
}

/**
 * Returns the URL at which pods reach a token, or undefined if the token has no DNS name.
 *
 * @example clusterUrlOf('shop', 'alice', config) // 'http://shop.waiter-tokens.svc.cluster.local/'
 */
export function clusterUrlOf(token: string, owner: string, config: Config): string | undefined {
  const host = clusterHostsOf(token, owner, config).at(-1)
  const port = config.routerService?.port
  return host && `http://${host}${port === HTTP_PORT ? '' : `:${port}`}/`
}

/**
 * Returns the name of the token that has a host as its DNS name. A token that a user has named like an object does not
 * count, because its owner is not the namespace.
 *
 * @param host without port
 * @param findOwner returns a token's owner, or undefined if there is no such token
 */
export function findClusterToken(
  host: string,
  findOwner: (token: string) => string | undefined,
  config: Config,
): string | undefined {
  if (config.routerService?.tokenNamespace === undefined) return undefined
  const folded = foldHost(host)
  const [name = '', namespace] = folded.split('.', 2)
  if (namespace === undefined) return undefined
  return [`${name}.${namespace}`, name].find(token => {
    const owner = findOwner(token)
    return owner !== undefined && clusterHostsOf(token, owner, config).includes(folded)
  })
}

/** Reads `NAME.NAMESPACE` and its longer forms, whether or not such an object exists. `NAME` may be a star. */
export function readNamespacedHost(host: string, { routerService }: Config): ObjectName | undefined {
  const key = hostKey(host)
  const [name = '', namespace] = key.split('.', 2)
  if (namespace === undefined || (name !== '*' && !OBJECT_NAME.test(name))) return undefined
  const object = { name, namespace }
  return hostsOfService(object, routerService?.domain ?? DOMAIN_DEFAULT).includes(key) ? object : undefined
}

/** Parses `NAME.NAMESPACE.svc.DOMAIN[:PORT]`. Returns undefined for any other text. */
export function parseRouterService(text: string): RouterService | undefined {
  const [, name, namespace, domain, port = HTTP_PORT] =
    /^([a-z][a-z0-9-]{0,62})\.([a-z0-9-]{1,63})\.svc\.([a-z0-9][a-z0-9.-]{0,120}(?<!\.))(?::([1-9]\d{0,4}))?$/.exec(
      text,
    ) ?? []
  if (name === undefined || namespace === undefined || domain === undefined || Number(port) > 65_535) return undefined
  return { name, namespace, domain, port: Number(port) }
}
