/** The entry point of the assistant that calls control nodes. The launcher needs gRPC only to join and to leave. */
import { WaiterError } from '@waiter/base'
import {
  askSeeds,
  type ClusterCalls,
  createClusterCalls,
  isWrongSecret,
  type JoinRequest,
  type JoinResponse,
  type NodeAuth,
  onlyControl,
  refuseOutdatedCluster,
} from '@waiter/protocol'
import { callerOf } from '../cluster-access.ts'
import { openNodeAuth } from '../node-security.ts'
import { assist } from '../process/assistant.ts'
import type { ChildContext } from '../process/messages.ts'

export type MembershipFunctions = {
  refuseOutdated(call: { readonly context: ChildContext; readonly addresses: readonly string[] }): Promise<void>
  /** Prepares the credentials. The functions below need them. */
  open(context: ChildContext): void
  join(call: { readonly address: string; readonly request: JoinRequest }): Promise<JoinResponse>
  leave(call: { readonly address: string; readonly nodes: readonly string[] }): Promise<void>
}

// Ctrl-C signals the whole process group, and the launcher finishes its start before it stops.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => undefined)

let calls: ClusterCalls
assist({
  refuseOutdated: ({ context, addresses }) => refuseOutdatedCluster(openHostAuth(context), addresses),
  open: context => {
    calls = createClusterCalls(openHostAuth(context))
  },
  join: ({ address, request }) => calls.join(address, request).catch(markWrongSecret),
  leave: ({ address, nodes }) => calls.leave(onlyControl(address), { nodeIds: [...nodes], force: false }),
} satisfies MembershipFunctions)

/** Sets up the authentication of a host whose nodes are not running. */
function openHostAuth(context: ChildContext): NodeAuth {
  const asker = { caller: callerOf(context), hostId: context.host.hostId }
  const auth: NodeAuth = openNodeAuth(
    context,
    askSeeds(asker, plain => createClusterCalls({ ...auth, ...plain })),
  )
  return auth
}

/** The cause of a refusal is in the gRPC trailers, which do not reach the launcher. */
function markWrongSecret(error: unknown): never {
  if (!(error instanceof WaiterError && isWrongSecret(error))) throw error
  throw new WaiterError(error.message, { code: error.code, details: { isWrongSecret: true } })
}
