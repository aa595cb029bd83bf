import type { ObjectName } from '@waiter/services'
import { hostsOfService, serviceNameOf } from '@waiter/services/cluster-names'
import type { CurrentPolicy } from '../spec/current-policy.ts'
import { labelValue } from '../spec/names.ts'
import { NamespaceNames, type NamespaceNamesOptions } from './namespace-names.ts'

/**
 * Reports every token and each later change, with the owner, or with undefined for a deleted token. It resolves when all
 * existing tokens have been reported.
 */
export type WatchTokenOwners = (onChange: (token: string, owner: string | undefined) => void) => Promise<void>

export interface DnsNamesOptions extends Omit<NamespaceNamesOptions, 'namespace' | 'spec' | 'wanted'> {
  readonly policy: CurrentPolicy
  readonly clusterName: string
  readonly watchTokenOwners: WatchTokenOwners
}

/**
 * Keeps a Service of the type ExternalName for each token that has a DNS name, while this node leads. Nothing else waits
 * for it, so its failures do not affect pods or requests.
 */
export async function keepDnsNames(options: DnsNamesOptions): Promise<void> {
  const { policy, signal } = options
  const config = policy.get().servicesConfig
  const { routerService } = config
  if (routerService?.tokenNamespace === undefined) return
  const { tokenNamespace, insideName = routerService.name } = routerService
  const spec = {
    cluster: labelValue(options.clusterName),
    target: hostsOfService({ ...routerService, name: insideName }, routerService.domain)[2],
  }
  const nameOfToken = new Map<string, ObjectName>()
  const wantedByNamespace = new Map<string, Set<string>>()
  const running = new Map<string, { readonly names: NamespaceNames; readonly end: AbortController }>()
  const wantedIn = (namespace: string): Set<string> => wantedByNamespace.getOrInsertComputed(namespace, () => new Set())

  // Start only when all tokens are known, because a Service without a token is deleted.
  await options.watchTokenOwners((token, owner) => {
    const before = nameOfToken.get(token)
    const after = owner === undefined ? undefined : serviceNameOf(token, owner, config)
    if (before?.namespace === after?.namespace) return
    if (before !== undefined) wantedIn(before.namespace).delete(before.name)
    if (after === undefined) nameOfToken.delete(token)
    else {
      nameOfToken.set(token, after)
      wantedIn(after.namespace).add(after.name)
    }
    for (const one of [before, after]) if (one !== undefined) running.get(one.namespace)?.names.review(one.name)
  })

  const followPolicy = (): void => {
    const namespaces = new Set(signal.aborted ? [] : [tokenNamespace, ...policy.get().objectNamespaces])
    for (const [namespace, { end }] of running) {
      if (namespaces.delete(namespace)) continue
      end.abort()
      running.delete(namespace)
    }
    for (const namespace of namespaces) {
      const end = new AbortController()
      const names = new NamespaceNames({ ...options, namespace, spec, wanted: wantedIn(namespace), signal: end.signal })
      running.set(namespace, { names, end })
      void names.run()
    }
  }
  policy.onChange(followPolicy)
  signal.addEventListener('abort', followPolicy, { once: true })
  followPolicy()
}
