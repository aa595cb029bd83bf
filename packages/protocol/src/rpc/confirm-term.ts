import type { Term } from '@waiter/base'
import { callMethod } from './call-unary.ts'
import type { RpcClients } from './clients.ts'

/** The store key that `confirmTerm` reads only to make a majority confirm the leader. The key need not exist. */
const PROBE_KEY = 'term-probe'

/**
 * Returns the term of a control node after a linearizable read there. A majority confirms that read, so the result is at least
 * the term of every leader that its cluster had elected before this call.
 *
 * @throws WaiterError if the node has no majority, as is the case for a deposed leader
 */
export async function confirmTerm(clients: Pick<RpcClients, 'cluster' | 'keyValue'>, address: string): Promise<Term> {
  const [store, cluster] = [clients.keyValue(address), clients.cluster(address)]
  try {
    await callMethod(store, 'get', { key: PROBE_KEY })
    return (await callMethod(cluster, 'listMembers', {})).term
  } finally {
    store.close()
    cluster.close()
  }
}
