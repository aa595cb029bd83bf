import type { ClusterAccess } from '@waiter/cluster/host'
import { callerOf } from '../cluster-access.ts'
import { Assistant } from '../process/assistant.ts'
import type { ChildContext } from '../process/messages.ts'
import type { MembershipFunctions } from './membership-main.ts'

/** Returns the identity and client with which the launcher calls control nodes. */
export function accessOf(context: ChildContext): ClusterAccess {
  return {
    hostId: context.host.hostId,
    caller: callerOf(context),
    connect: async () => {
      const assistant = new Assistant<MembershipFunctions>(new URL('./membership-main.ts', import.meta.url))
      await assistant.call('open', context).catch(error => {
        assistant[Symbol.dispose]()
        throw error
      })
      return {
        join: (address, request) => assistant.call('join', { address, request }),
        leave: (address, nodes) => assistant.call('leave', { address, nodes }),
        close: () => assistant[Symbol.dispose](),
      }
    },
  }
}
