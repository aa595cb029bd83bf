import { silentLogger, WaiterError } from '@waiter/base'
import t from 'tap'
import { joinGroup, unreachable } from '../src/host/join-group.ts'

/** The errors that gRPC reports for such seeds. */
const grpc = (details: string): WaiterError =>
  new WaiterError('no control process answers', { code: 'WTR_CONTROL_UNREACHABLE', cause: { details } })

for (const [story, details, want] of [
  [
    'nobody is there',
    'No connection established. Last error: Error: connect ECONNREFUSED 127.0.0.30:1. Resolution note: ',
    /^no control node takes this host in: s:1: nothing listens there\. A control node of the cluster runs at `address`/,
  ],
  [
    'the port of a router',
    'Not found',
    /s:1: something else listens there\. It takes the port of a control node, not of a router/,
  ],
  ['a wrong name', 'Name resolution failed for target dns:x:9190', /s:1: the name is not known\. Is it spelt right/],
  ['a firewall', 'Deadline exceeded after 10.0s', /s:1: it does not answer\. Is the host up, and does a firewall/],
  [
    'another node-tls',
    'No connection established. Last error: Error: read ECONNRESET',
    /s:1: it ends the connection\. Do both/,
  ],
  ['something new', 'odd', /s:1: odd\. Are address and port right/],
] as const)
  t.test(`an unusable seed is reported with the cause and a fix: ${story}`, async t => {
    t.match(unreachable([{ seed: 's:1', error: grpc(details) }]), { code: 'WTR_SEED_UNREACHABLE', message: want })
  })

t.test('errors from nodes are reported unchanged, and no advice is repeated', async t => {
  const refused = new WaiterError('clocks are more than 60 s apart', { code: 'WTR_NODE_REFUSED' })
  const error = grpc('connect ECONNREFUSED')
  const { message } = unreachable([
    { seed: 'a:1', error: refused },
    { seed: 'b:1', error },
    { seed: 'c:1', error },
  ])
  t.match(message, /a:1: WTR_NODE_REFUSED: clocks are more than 60 s apart; b:1: nothing listens there; c:1: nothing/)
  t.equal(message.split('A control node of the cluster').length, 2)
})

t.test('a control node that is still starting proves that a cluster exists, but gives no address', async t => {
  const calls = { join: async () => ({ group: 'g', members: [{ grpc: '' }] }), close: () => undefined }
  const access = { connect: async () => calls } as never
  const options = { seeds: () => ['s:1'], access, nodes: [], log: silentLogger, patienceMs: 0 }
  t.equal((await joinGroup(options)).group, 'g')
  await t.rejects(joinGroup({ ...options, needsAddresses: true }), { code: 'WTR_SEED_UNREACHABLE' })
})
