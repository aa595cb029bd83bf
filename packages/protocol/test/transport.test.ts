import { createHmac, hkdfSync, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server as Listener } from 'node:net'
import { createServer as createTlsServer } from 'node:tls'
import { Client, credentials, Metadata, Server, ServerCredentials, type ServiceError } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import { fromServiceError } from '../src/rpc/call-unary.ts'
import { channelOptions } from '../src/rpc/channel-options.ts'
import { createNodeAuth, isWrongSecret, type NodeAuth, type NodeAuthOptions, readSkewMs } from '../src/rpc/node-auth.ts'
import { startRpcServer } from '../src/rpc/rpc-server.ts'
import { SECRET } from './support/rpc-world.ts'

/** Connections to this loopback address count as connections to another host. */
const HOST = '127.0.0.2'
const PATH = '/test.Echo/Say'
const TEXT = 'a text that only the nodes may read'
const GROUP = 'a'.repeat(32)
const NEW_SECRET = 'the new secret of the cluster'
const same = (bytes: Buffer): Buffer => bytes
const codecs = { requestSerialize: same, requestDeserialize: same, responseSerialize: same, responseDeserialize: same }
const definition = { say: { path: PATH, requestStream: false, responseStream: false, ...codecs } }
const handlers = {
  say: (call: { request: Buffer }, done: (error: null, answer: Buffer) => void) => done(null, call.request),
}

const authOf = (changes: Partial<NodeAuthOptions> = {}): NodeAuth =>
  createNodeAuth({ secrets: [SECRET], nodeId: 'node', ...changes })
const trusting = (witness: { grpc?: string; raft?: string }): NodeAuth =>
  authOf({ listWitnesses: () => ({ group: GROUP, members: [{ grpc: '', raft: '', ...witness }] }) })

async function listen(t: Test, listener: Listener, host = HOST): Promise<string> {
  await once(listener.listen(0, host), 'listening')
  t.teardown(() => void listener.close())
  return `${host}:${(listener.address() as AddressInfo).port}`
}

async function serve(t: Test, auth: NodeAuth, host = HOST): Promise<string> {
  const server = await startRpcServer({ host, port: 0 }, [{ definition, handlers }], auth)
  t.teardown(() => server.close())
  return server.address
}

/** Serves plain gRPC, as a node of 0.6.0 does, and as anybody can who pretends to be one. */
function servePlain(t: Test): Promise<string> {
  const server = new Server()
  server.addService(definition, handlers)
  t.teardown(() => server.forceShutdown())
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure())
  return listen(
    t,
    createServer(socket => injector.injectConnection(socket)),
  )
}

function serveRaft(t: Test, secret: string, more: { ALPNProtocols?: string[] } = {}): Promise<string> {
  const key = Buffer.from(hkdfSync('sha256', secret, 'waiter', 'raft-transport v1', 32))
  const pskCallback = () => Buffer.from(hkdfSync('sha256', key, 'raft-ts transport', GROUP, 32))
  const terms = { ciphers: 'ECDHE-PSK-CHACHA20-POLY1305', maxVersion: 'TLSv1.2', pskCallback, ...more } as const
  return listen(
    t,
    createTlsServer(terms, socket => socket.on('error', () => undefined).resume()),
  )
}

/** Passes connections on, and records what the clients send. */
async function record(t: Test, target: string): Promise<{ address: string; hasText(): boolean }> {
  const [host = '', port] = target.split(':')
  const chunks: Buffer[] = []
  const relay = createServer(client => {
    const server = connect(Number(port), host)
    client.on('data', (chunk: Buffer) => chunks.push(chunk))
    client.on('error', () => server.destroy()).pipe(server)
    server.on('error', () => client.destroy()).pipe(client)
  })
  return { address: await listen(t, relay, host), hasText: () => Buffer.concat(chunks).includes(TEXT) }
}

function say(client: Client, metadata = new Metadata()): Promise<string | ServiceError> {
  return new Promise(resolve =>
    client.makeUnaryRequest(PATH, same, same, Buffer.from(TEXT), metadata, (error, answer) => {
      client.close()
      resolve(error ?? String(answer))
    }),
  )
}

const call = (address: string, auth: NodeAuth) =>
  say(new Client(address, auth.channelCredentials, channelOptions(auth)))

function callAsReleased(address: string, secret = SECRET): Promise<string | ServiceError> {
  const claim = `v1 old ${Date.now()} ${randomBytes(12).toString('hex')}`
  const key = Buffer.from(hkdfSync('sha256', secret, 'waiter', 'node-auth v1', 32))
  const metadata = new Metadata()
  metadata.set('waiter-node-proof', `${claim} ${createHmac('sha256', key).update(`${claim} ${PATH}`).digest('hex')}`)
  return say(new Client(address, credentials.createInsecure()), metadata)
}

t.test('calls are encrypted, unless they go to the default address of this machine', async t => {
  for (const [host, isReadable] of [
    [HOST, false],
    ['127.0.0.1', true],
  ] as const) {
    const wire = await record(t, await serve(t, authOf(), host))
    t.strictSame([await call(wire.address, authOf()), wire.hasText()], [TEXT, isReadable], host)
  }
})

t.test('neighbouring steps of a change of the secret understand each other', async t => {
  const steps = [[SECRET], [SECRET, NEW_SECRET], [NEW_SECRET, SECRET], [NEW_SECRET]]
  for (const [own, secrets] of steps.entries()) {
    const address = await serve(t, authOf({ secrets }))
    for (const other of steps.filter((_, index) => Math.abs(index - own) <= 1))
      t.equal(await call(address, authOf({ secrets: other })), TEXT, `step ${own} serves ${other}`)
  }
})

t.test('a wrong secret and a wrong clock are told apart', async t => {
  const address = await serve(t, authOf())
  const refusal = fromServiceError((await call(address, authOf({ secrets: [NEW_SECRET] }))) as ServiceError)
  t.strictSame([refusal.message, isWrongSecret(refusal)], ['wrong cluster secret', true])
  const yearMs = 365 * 86_400_000
  const late = authOf({ clocks: { nowMs: () => performance.now(), wallMs: () => Date.now() - yearMs } })
  const skewMs = readSkewMs((await call(address, late)) as ServiceError) ?? 0
  t.equal(Math.round(skewMs / 86_400_000), 365)
})

t.test('a client sends plain text only if a node of 0.6.0 has proved that it has the secret', async t => {
  const rows: [sentence: string, auth: NodeAuth, isSent: boolean][] = [
    ['no witness', authOf(), false],
    ['a Raft port without the secret', trusting({ raft: await serveRaft(t, NEW_SECRET) }), false],
    ['a later Raft port', trusting({ raft: await serveRaft(t, SECRET, { ALPNProtocols: ['raft-ts'] }) }), false],
    ['a control node that no old node calls', trusting({ grpc: await serve(t, authOf()) }), false],
    ['a Raft port of 0.6.0', trusting({ raft: await serveRaft(t, SECRET) }), true],
  ]
  for (const [sentence, auth, isSent] of rows) {
    const wire = await record(t, await servePlain(t))
    t.strictSame([(await call(wire.address, auth)) === TEXT, wire.hasText()], [isSent, isSent], sentence)
  }
})

t.test('a control node vouches for a router of 0.6.0 as long as that calls it', async t => {
  let nowMs = 0
  const grpc = await serve(t, authOf({ clocks: { nowMs: () => nowMs, wallMs: () => Date.now() } }))
  const router = await servePlain(t)
  const isReached = async () => (await call(router, trusting({ grpc }))) === TEXT
  t.match(await callAsReleased(grpc, NEW_SECRET), { details: /wrong cluster secret/ })
  t.equal(await isReached(), false)
  t.equal(await callAsReleased(grpc), TEXT)
  t.equal(await isReached(), true)
  nowMs += 180_000
  t.equal(await isReached(), false)
})

t.test('a proof of this release is worthless in plain text', async t => {
  const address = await serve(t, authOf())
  const answer = await call(address, { ...authOf(), channelCredentials: credentials.createInsecure() })
  t.match(answer, { details: 'WTR_NODE_REFUSED: a call from another host must be encrypted' })
})
