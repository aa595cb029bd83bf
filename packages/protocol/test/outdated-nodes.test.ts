import { status } from '@grpc/grpc-js'
import t from 'tap'
import { ClusterMember, ClusterServiceService, ListMembersResponse } from '../src/generated/waiter/v1/cluster.ts'
import { refuseOutdatedCluster } from '../src/rpc/outdated-nodes.ts'
import { startRpcServer } from '../src/rpc/rpc-server.ts'
import { auth } from './support/rpc-world.ts'

t.test('an outdated node that misses the first question still stops the start', async t => {
  let calls = 0
  const member = { ...ClusterMember.decode(new Uint8Array()), nodeId: 'a-1', release: '0.5.0' }
  const view = { ...ListMembersResponse.decode(new Uint8Array()), nodeId: 'a-1', members: [member] }
  const listMembers = (_call: unknown, answer: (error: unknown, view?: unknown) => void): void =>
    ++calls === 1 ? answer({ code: status.DEADLINE_EXCEEDED }) : answer(null, view)
  const services = [{ definition: ClusterServiceService, handlers: { listMembers } }]
  const server = await startRpcServer({ host: '127.0.0.1', port: 0 }, services, auth)
  t.teardown(() => server.close())

  await t.rejects(refuseOutdatedCluster(auth, [server.address]), /the node a-1 runs Waiter 0\.5\.0/)
})
