import type { ClusterAccess } from '@waiter/cluster/host'
import type { Caller } from '@waiter/protocol'
import type { ChildContext } from './process/messages.ts'
import { CLUSTER_PROTOCOL, VERSION } from './version.ts'

/** The identity that a node of this host presents to control nodes. */
export function callerOf({ settings }: Pick<ChildContext, 'settings'>): Caller {
  return {
    protocol: CLUSTER_PROTOCOL,
    release: VERSION,
    cluster: settings['cluster-config'].name,
    tokenStore: settings['kv-config'].kind,
  }
}

/** Returns the identity and client with which the launcher calls control nodes. */
export function accessOf(context: ChildContext): ClusterAccess {
  return {
    hostId: context.host.hostId,
    caller: callerOf(context),
    connect: async () => {
      const [{ createClusterCalls }, { openNodeAuth }] = await Promise.all([
        import('@waiter/protocol'),
        import('./node-security.ts'),
      ])
      return createClusterCalls(openNodeAuth(context))
    },
  }
}
