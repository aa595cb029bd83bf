import type { Term } from '@waiter/base'
import type { ListMembersResponse } from '../generated/waiter/v1/cluster.ts'
import type { GetResponse } from '../generated/waiter/v1/key_value.ts'
import { callUnary } from './call-unary.ts'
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
    await callUnary<GetResponse>((...rest) => store.get({ key: PROBE_KEY }, ...rest))
    return (await callUnary<ListMembersResponse>((...rest) => cluster.listMembers({}, ...rest))).term
  } finally {
    store.close()
    cluster.close()
  }
}
