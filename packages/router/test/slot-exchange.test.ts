import { EventEmitter } from 'node:events'
import { createPrng, type Logger, silentLogger } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import { chooseHomes, DEFAULT_EJECTION, hashText, QueuedRequest, ReservationMachine, type Slot } from '@waiter/slots'
import t from 'tap'
import type { BorrowRequest } from '../../protocol/src/generated/waiter/v1/router.ts'
import type { RpcClients } from '../../protocol/src/rpc/clients.ts'
import { LenderLine } from '../src/peers/lender-line.ts'
import { SlotExchange } from '../src/peers/slot-exchange.ts'

/** A stream to a lender that keeps what was written. */
class FakeStream extends EventEmitter {
  onSent?: () => void
  readonly sent: BorrowRequest[] = []
  write(request: BorrowRequest, onSent?: () => void): void {
    this.onSent = onSent
    this.sent.push(request)
  }
  end(): void {}
  cancel(): void {}
}

function createExchange(log: Partial<Logger> = {}) {
  const streams: { readonly address: string; readonly stream: FakeStream }[] = []
  const retries: (() => void)[] = []
  const clients = {
    router: (address: string) => ({
      borrow: () => {
        const stream = new FakeStream()
        streams.push({ address, stream })
        return stream
      },
      close: () => undefined,
    }),
  } as unknown as RpcClients
  const exchange = new SlotExchange({
    routerId: 'me',
    clients,
    find: () => undefined,
    clock: {
      ...systemClock,
      schedule: (_delayMs, task) => {
        retries.push(task)
        return () => undefined
      },
    },
    log: { ...silentLogger, ...log },
  })
  t.teardown(() => exchange.close())
  return { exchange, streams, retries }
}

t.test('a router that was declared dead and returns receives the list of slots borrowed from it', async t => {
  const { exchange, streams } = createExchange()
  const peers = [{ routerId: 'other', address: 'there:1' }]
  exchange.applyPeers({ isFull: true, peers, dead: [] })
  t.equal(streams.length, 0, 'nobody waits here, and nothing is to be settled')
  exchange.applyPeers({ isFull: false, peers: [], dead: ['other'] })
  exchange.applyPeers({ isFull: false, peers, dead: [] })
  t.equal(streams.length, 1)
  t.strictSame(streams[0]?.stream.sent[0]?.hello, { borrowerId: 'me', lenderId: 'other', heldGrantIds: [] })
  exchange.applyPeers({ isFull: false, peers, dead: [] })
  t.equal(streams.length, 1, 'once')
})

t.test('a lender whose stream broke while its address was unknown receives the list of borrowed slots', async t => {
  const { exchange, streams, retries } = createExchange()
  const peers = [{ routerId: 'other', address: 'there:1' }]
  exchange.applyPeers({ isFull: true, peers, dead: ['other'] })
  exchange.applyPeers({ isFull: true, peers, dead: [] })
  t.equal(streams.length, 1)
  streams[0]?.stream.emit('error', new Error('broken'))
  exchange.applyPeers({ isFull: true, peers: [], dead: [] })
  for (const retry of retries.splice(0)) retry()
  t.equal(streams.length, 1, 'it cannot be reached')
  exchange.applyPeers({ isFull: true, peers: [{ routerId: 'other', address: 'elsewhere:1' }], dead: [] })
  t.equal(streams.length, 2)
  t.equal(streams[1]?.address, 'elsewhere:1')
})

t.test('treats routers that are missing from a full list as dead', async t => {
  const ended: string[] = []
  const { exchange } = createExchange()
  const ask = (borrowerId: string): void => {
    const call = Object.assign(new EventEmitter(), { end: () => ended.push(borrowerId), write: () => true })
    exchange.handlers.borrow(call as never)
    const hello = { borrowerId, lenderId: 'me', heldGrantIds: [] }
    call.emit('data', { hello, needs: [], returns: [], goodbye: false })
  }
  for (const borrowerId of ['here', 'awaited', 'gone']) ask(borrowerId)
  const peers = [{ routerId: 'here', address: 'there:1' }]
  exchange.applyPeers({ isFull: true, peers, dead: [] })
  t.strictSame(ended, [], 'an earlier version does not say who else lives')
  exchange.applyPeers({ isFull: true, peers, dead: [], awaited: ['awaited'] })
  t.strictSame(ended, ['gone'])
  ended.length = 0
  ask('gone')
  t.strictSame(ended, ['gone'], 'it is refused')
})

t.test('refuses a live router that was declared dead, and logs that only once', async t => {
  const told: string[] = []
  const note = (fields: object, message: string): void => void told.push(`${Object.values(fields)[0]}: ${message}`)
  const { exchange } = createExchange({ warn: note, error: note })
  let ended = 0
  const ask = (borrowerId: string): void => {
    const call = Object.assign(new EventEmitter(), { end: () => (ended += 1), write: () => true })
    exchange.handlers.borrow(call as never)
    const hello = { borrowerId, lenderId: 'me', heldGrantIds: [] }
    call.emit('data', { hello, needs: [], returns: [], goodbye: false })
  }
  ask('other')
  t.equal(ended, 0)
  exchange.applyPeers({ isFull: false, peers: [], dead: ['other'] })
  const before = ended
  for (let time = 0; time < 3; time++) ask('other')
  t.equal(ended, before + 3, 'each time')
  t.strictSame(told, ['other: refusing slots to an evicted router until the leader lists it again'])
  exchange.applyPeers({ isFull: false, peers: [{ routerId: 'other', address: 'there:1' }], dead: [] })
  ask('other')
  t.equal(ended, before + 3, 'it is back')
})

t.test('news wait for the message that is being sent, and a need replaces an unsent one', async t => {
  const stream = new FakeStream()
  const client = { borrow: () => stream, close: () => undefined }
  const line = new LenderLine({ client, borrowerId: 'me', lenderId: 'other', heldGrantIds: [] } as never)
  const send = (serviceId: string, grantId: number) =>
    line.send({
      needs: [{ serviceId, lastGrantId: grantId, waiting: [] }],
      returns: [{ grantId, status: 'success', latencyMs: 1 }],
    })
  const takeSent = () =>
    stream.sent.splice(0).map(({ needs, returns }) => ({
      needs: needs.map(need => `${need.serviceId}${need.lastGrantId}`),
      returns: returns.map(({ grantId }) => grantId),
    }))
  takeSent()
  for (const [at, serviceId] of ['a', 'a', 'b', 'a'].entries()) send(serviceId, at + 1)
  t.strictSame(takeSent(), [{ needs: ['a1'], returns: [1] }])
  stream.onSent!()
  t.strictSame(takeSent(), [{ needs: ['a4', 'b3'], returns: [2, 3, 4] }])
  send('b', 5)
  line.sayGoodbye()
  t.strictSame(takeSent(), [{ needs: ['b5'], returns: [5] }], 'the goodbye takes the rest along')
})

class Waiting extends QueuedRequest {
  slot: Slot | undefined
  granted(slot: Slot): void {
    this.slot = slot
  }
  failed(): void {}
}

/** Ten routers without a leader, whose streams deliver when `settle` is called. Only `holder` has a slot. */
function createFleet() {
  const ids = Array.from({ length: 10 }, (_, index) => `r${index}`)
  const homes = chooseHomes(
    hashText('s'),
    ids.map(routerId => ({ routerId, hash: hashText(routerId) })),
  )
  const [holder, newcomer] = ids.filter(id => !homes.includes(id)) as [string, string]
  const tasks: (() => void)[] = []
  const asked = new Set<string>()
  const connect = (address: string) => {
    const [near, far] = [new FakeStream(), new FakeStream()]
    const wire = (from: FakeStream, to: FakeStream): void => {
      from.write = (message, onSent) => void tasks.push(() => void (to.emit('data', message) && onSent?.()))
    }
    wire(near, far)
    wire(far, near)
    asked.add(address)
    routers.get(address)?.exchange.handlers.borrow(far as never)
    return near
  }
  const createRouter = (routerId: string) => {
    const options = { concurrencyLevel: 1, ejection: DEFAULT_EJECTION, maxQueueLength: 9, prng: createPrng(1) }
    const machine = new ReservationMachine({ ...options, loadBalancing: 'oldest' })
    const instance = { instanceId: 'i', host: 'h', port: 1, startedAtMs: 1, extraPorts: [], logDirectory: null }
    if (routerId === holder) machine.update([{ ...instance, slots: 1 }], 0)
    const exchange: SlotExchange = new SlotExchange({
      routerId,
      clients: { router: (address: string) => ({ borrow: () => connect(address), close: () => undefined }) } as never,
      find: () => ({ machine, isAskedFor: routerId === newcomer, lend: () => instance }) as never,
      clock: { ...systemClock, nowMs: () => 0, soon: task => void tasks.push(task), schedule: () => () => undefined },
      log: silentLogger,
    })
    const peers = ids.filter(id => id !== routerId).map(id => ({ routerId: id, address: id }))
    exchange.applyPeers({ isFull: true, peers, dead: [] })
    if (homes.includes(routerId)) exchange.setLenders('s', [holder])
    return { machine, exchange }
  }
  const routers = new Map(ids.map(id => [id, createRouter(id)]))
  const { machine, exchange } = routers.get(newcomer)!
  const request = new Waiting()
  exchange.serviceOpened('s', false)
  machine.enqueue(request, Number.POSITIVE_INFINITY, 0, 0, 0)
  const step = (): void => tasks.shift()?.()
  const settle = (): void => {
    for (let count = 0; count < 1_000; count++) step()
  }
  return { homes, holder, exchange, request, asked, step, settle }
}

t.test('P18 without a leader, the homes refer a first request to the router that has the only slot', async t => {
  const { homes, holder, request, asked, settle } = createFleet()
  settle()
  t.equal(request.slot?.instanceId, 'i')
  t.strictSame(asked, new Set([...homes, holder]))
})

t.test("P18 a referral does not replace the leader's list", async t => {
  const { homes, exchange, request, asked, step, settle } = createFleet()
  while (asked.size === 0) step()
  exchange.setLenders('s', homes.slice(0, 1))
  settle()
  t.equal(request.slot, undefined)
  t.strictSame(asked, new Set(homes))
})
