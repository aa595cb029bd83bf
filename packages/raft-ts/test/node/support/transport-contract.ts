import { within } from '@waiter/testkit'
import type { Test } from 'tap'
import { crc32c, EMPTY_CONF, type Message, type MsgSnap, NO_DATA } from '../../../src/index.ts'
import type { Transport, TransportHandler } from '../../../src/node/index.ts'
import type { SnapshotChunk } from '../../../src/node/transport.ts'

/** Transports of nodes 1 and 2 that know each other. */
export interface TransportsUnderTest {
  readonly first: Transport
  readonly second: Transport
  /** Makes node 2's transport again, at the same address. */
  restartSecond(): Promise<Transport>
}

/** A handler that records its calls and wakes the tests that wait for them. */
export class Inbox implements TransportHandler {
  readonly messages: Message[] = []
  readonly unreachable: number[] = []
  readonly gone: number[] = []
  readonly snapshots: { readonly message: MsgSnap; readonly bytes: Buffer }[] = []
  refusesWith: string | undefined
  #wake: (() => void) | undefined

  onMessages(messages: readonly Message[]): void {
    this.messages.push(...messages)
    this.#wake?.()
  }

  onUnreachable(peer: number): void {
    this.unreachable.push(peer)
    this.#wake?.()
  }

  onGone(peer: number): void {
    this.gone.push(peer)
    this.#wake?.()
  }

  async onSnapshot(message: MsgSnap, chunks: AsyncIterable<SnapshotChunk>): Promise<void> {
    if (this.refusesWith !== undefined) throw new Error(this.refusesWith)
    const pieces: Uint8Array[] = []
    for await (const { bytes, offset } of chunks) {
      if (offset !== Buffer.concat(pieces).length) throw new Error('out of order')
      pieces.push(bytes)
    }
    this.snapshots.push({ message, bytes: Buffer.concat(pieces) })
  }

  async until(holds: () => boolean): Promise<void> {
    while (!holds()) await within(new Promise<void>(resolve => (this.#wake = resolve)), String(holds))
  }
}

const beat = (commit: number, from = 1, to = 2): Message => ({
  type: 'MsgHeartbeat',
  from,
  to,
  term: 1,
  commit,
  readRound: 0,
})

const bigAppend = (index: number, data: Uint8Array): Message => ({
  type: 'MsgApp',
  from: 1,
  to: 2,
  term: 1,
  index,
  logTerm: 1,
  commit: 0,
  entries: [{ kind: 'normal', index: index + 1, term: 1, data }],
})

const snapshotMessage: MsgSnap = {
  type: 'MsgSnap',
  from: 1,
  to: 2,
  term: 3,
  snapshot: { index: 7, term: 2, conf: { ...EMPTY_CONF, voters: [1, 2] }, data: NO_DATA },
}

async function* chunksOf(content: Buffer, size: number): AsyncGenerator<SnapshotChunk> {
  for (let offset = 0; offset < content.length; offset += size) {
    const bytes = content.subarray(offset, offset + size)
    yield { offset, bytes, crc32c: crc32c(bytes), totalBytes: content.length }
  }
}

const patient = (): AbortSignal => new AbortController().signal

/** The contract of `Transport`. The test of each implementation calls it. */
export function createTransportContract(t: Test, name: string, create: () => Promise<TransportsUnderTest>): void {
  const start = async (t: Test) => {
    const under = await create()
    const inboxes = [new Inbox(), new Inbox()] as const
    await under.first.start(inboxes[0])
    await under.second.start(inboxes[1])
    t.teardown(() => Promise.all([under.first.stop(), under.second.stop()]))
    return { ...under, here: inboxes[0], there: inboxes[1] }
  }

  t.test(`${name}: messages arrive in order, both ways`, async t => {
    const { first, second, here, there } = await start(t)
    for (let commit = 0; commit < 300; commit += 3) first.send([beat(commit), beat(commit + 1), beat(commit + 2)])
    second.send([beat(1, 2, 1)])
    await there.until(() => there.messages.length >= 300)
    t.strictSame(
      there.messages.map(message => message.type === 'MsgHeartbeat' && message.commit),
      Array.from({ length: 300 }, (_, at) => at),
    )
    await here.until(() => here.messages.length > 0)
    t.strictSame(here.messages, [beat(1, 2, 1)])
  })

  t.test(`${name}: an unknown peer is reported at once`, async t => {
    const { first, here } = await start(t)
    first.send([beat(0, 1, 9)])
    await here.until(() => here.unreachable.includes(9))
    t.strictSame(here.unreachable, [9], 'it is reported')
  })

  t.test(`${name}: a full queue drops and reports instead of growing`, async t => {
    const { first, here } = await start(t)
    const data = new Uint8Array(256 * 1024)
    for (let index = 0; index < 400 && here.unreachable.length === 0; index++) first.send([bigAppend(index, data)])
    t.ok(here.unreachable.includes(2), 'it is reported before anything could have been sent')
  })

  t.test(`${name}: a lost peer is reported, and is reachable again when it returns`, async t => {
    const { first, second, here, there, restartSecond } = await start(t)
    first.send([beat(1)])
    await there.until(() => there.messages.length === 1)
    await second.stop()
    await here.until(() => here.unreachable.includes(2))
    const again = await restartSecond()
    const inbox = new Inbox()
    await again.start(inbox)
    t.teardown(() => again.stop())
    let isHeard = false
    const heard = inbox.until(() => inbox.messages.length > 0).then(() => (isHeard = true))
    // Retry an unreachable peer, as the protocol's heartbeats do.
    while (!isHeard) {
      first.send([beat(2)])
      await new Promise<void>(resolve => setImmediate(resolve))
    }
    await heard
    t.strictSame(inbox.messages[0], beat(2))
  })

  t.test(`${name}: a snapshot arrives intact and does not block messages`, async t => {
    const { first, there } = await start(t)
    const content = Buffer.alloc(3_000_001, 'snapshot ')
    const sending = first.sendSnapshot(snapshotMessage, chunksOf(content, 100_000), patient())
    first.send([beat(1)])
    await sending
    t.strictSame(there.snapshots[0]?.message, snapshotMessage)
    t.ok(there.snapshots[0]?.bytes.equals(content))
    await there.until(() => there.messages.length === 1)
  })

  t.test(`${name}: a rejected snapshot reports the reason`, async t => {
    const { first, there } = await start(t)
    there.refusesWith = 'the disk is full'
    await t.rejects(first.sendSnapshot(snapshotMessage, chunksOf(Buffer.alloc(10), 5), patient()), {
      code: 'RAFT_SNAPSHOT_FAILED',
      message: /the disk is full/,
    })
  })

  t.test(`${name}: a snapshot transfer can be aborted, and fails when the peer is gone`, async t => {
    const { first, second } = await start(t)
    const abort = new AbortController()
    const endless = async function* (): AsyncGenerator<SnapshotChunk> {
      for (let offset = 0; ; offset += 1000) {
        if (offset === 50_000) abort.abort(new Error('enough'))
        yield { offset, bytes: Buffer.alloc(1000), crc32c: 0, totalBytes: 1e9 }
        await new Promise<void>(resolve => setImmediate(resolve))
      }
    }
    await t.rejects(first.sendSnapshot(snapshotMessage, endless(), abort.signal))
    await second.stop()
    await t.rejects(first.sendSnapshot(snapshotMessage, chunksOf(Buffer.alloc(10), 5), patient()))
  })
}
