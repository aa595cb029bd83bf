import * as fc from 'fast-check'
import t from 'tap'
import { WaitingBudget } from '../../src/engine/waiting-budget.ts'
import { DEFAULT_HTTP2_LIMITS, ErrorCode, type Http2Stream } from '../../src/h2/index.ts'
import { pattern } from '../relay/support.ts'
import { Recorder, Rig, readyRig } from './support/rig.ts'
import { data, Flag, FrameType, fieldsOf, frame, headers, POST } from './support/wire.ts'

const KIB = 1024
const SMALL_LIMITS = {
  streamWindowBytes: 70_000,
  connectionWindowBytes: 90_000,
  receiveBufferBytesMax: 50_000,
  waitingWindowBytes: 1_000,
  concurrentStreamsMax: 40,
}
const BYTES = pattern(500_000)
const ACK = frame(FrameType.SETTINGS, Flag.ACK, 0)

/** The outcome of a queued call. The backend of a `stuck` call has given it a slot, but reads nothing. */
type Fate = 'served' | 'stuck' | 'answered' | 'cancelled'

type Step =
  | { readonly kind: 'open'; readonly bytes: number; readonly waits: boolean }
  | { readonly kind: 'turn'; readonly pick: number; readonly fate: Fate }
  | { readonly kind: 'upload' | 'download'; readonly bytes: number }
  | { readonly kind: 'settle' | 'second' }

interface Call {
  readonly bytes: number
  readonly waits: boolean
  readonly atClient: Http2Stream
  readonly heard: Recorder
  atServer: Http2Stream | null
  fate: Fate | null
}

const sizes = fc.oneof(fc.nat(2_000), fc.integer({ min: 60_000, max: BYTES.length }))
const fates = fc.constantFrom<Fate>('served', 'served', 'served', 'stuck', 'answered', 'cancelled')
const stepArbitrary: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({ kind: fc.constant('open'), bytes: sizes, waits: fc.nat(9).map(n => n > 0) }),
  },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant('turn'), pick: fc.nat(100), fate: fates }) },
  { weight: 4, arbitrary: fc.record({ kind: fc.constantFrom('upload', 'download'), bytes: fc.nat(200_000) }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constantFrom('settle', 'second') }) },
)

/** One direction of a network, which delivers bytes only when it is told to. */
class Line {
  readonly #from: Rig
  readonly #to: Rig
  #inFlight: Buffer = Buffer.alloc(0)

  constructor(from: Rig, to: Rig) {
    this.#from = from
    this.#to = to
  }

  /** Returns whether anything was delivered. */
  deliver(bytesMax = Number.POSITIVE_INFINITY): boolean {
    this.#from.turn()
    const all = Buffer.concat([this.#inFlight, this.#from.io.take()])
    const bytes = all.subarray(0, Math.min(all.length, bytesMax))
    this.#inFlight = all.subarray(bytes.length)
    this.#to.push(bytes)
    return bytes.length > 0
  }
}

/** A client and a server whose requests wait for their turn. */
class Channel {
  readonly calls: Call[] = []
  readonly client = new Rig('client')
  readonly server: Rig
  readonly budget: WaitingBudget
  readonly #up: Line
  readonly #down: Line

  constructor(limits: object, budgetBytes: number) {
    this.budget = new WaitingBudget(budgetBytes)
    this.server = new Rig('server', { limits, waitingBudget: this.budget })
    this.#up = new Line(this.client, this.server)
    this.#down = new Line(this.server, this.client)
    this.server.onRequest = stream => {
      const call = this.calls[(stream.id - 1) / 2]!
      call.atServer = stream
      if (call.waits) stream.wait()
      else call.fate = 'served'
      return call.heard
    }
  }

  get waiting(): readonly Call[] {
    return this.calls.filter(call => call.atServer !== null && call.fate === null)
  }

  run(step: Step): void {
    if (step.kind === 'open') this.#open(step.bytes, step.waits)
    else if (step.kind === 'turn') this.#giveTurn(this.waiting[step.pick % this.waiting.length], step.fate)
    else if (step.kind === 'upload') this.#up.deliver(step.bytes)
    else if (step.kind === 'download') this.#down.deliver(step.bytes)
    else if (step.kind === 'second') this.server.clock.advanceSync(1_000)
    else this.#settle()
    const { limits } = this.server.connection
    const heldBytes = this.waiting.reduce((sum, call) => sum + call.atServer!.heldBytes, 0)
    const bytesMax =
      Math.min(limits.receiveBufferBytesMax, this.budget.bytesMax) +
      limits.frameBytesMax +
      limits.connectionWindowBytes +
      limits.concurrentStreamsMax * limits.waitingWindowBytes
    if (heldBytes > bytesMax) throw new Error(`the waiting streams hold ${heldBytes} bytes`)
  }

  /** Gives each call that still waits a slot, one after the other, the newest first. */
  serveAll(): void {
    this.#settle()
    for (const call of this.waiting.toReversed()) {
      this.#giveTurn(call, 'served')
      this.#settle()
    }
  }

  #open(bytes: number, waits: boolean): void {
    if (this.calls.length === this.server.connection.limits.concurrentStreamsMax) return
    const atClient = this.client.connection.request(fieldsOf(...POST), false, new Recorder())!
    this.calls.push({ bytes, waits, atClient, heard: new Recorder(), atServer: null, fate: null })
    atClient.sendData(BYTES, 0, bytes)
    atClient.end()
  }

  #giveTurn(call: Call | undefined, fate: Fate): void {
    if (call === undefined) return
    call.fate = fate
    if (fate === 'cancelled') call.atClient.reset(ErrorCode.CANCEL)
    else if (fate === 'answered') call.atServer!.sendHead(fieldsOf(':status', '503'), true)
    else call.atServer!.admit()
    if (fate === 'served') call.atServer!.resume()
  }

  /** Delivers until nothing moves. Each call that is served must then have its whole body. */
  #settle(): void {
    for (let round = 0; [this.#up.deliver(), this.#down.deliver()].includes(true); round++) {
      if (round === 10_000) throw new Error('the connection does not come to rest')
    }
    for (const { ends } of [this.client, this.server]) if (ends.length > 0) throw new Error(ends[0]!.detail)
    for (const { fate, heard, bytes, atClient } of this.calls) {
      if (fate !== 'served' || (heard.events.at(-1) === 'end' && heard.body.equals(BYTES.subarray(0, bytes)))) continue
      throw new Error(`stream ${atClient.id} has a slot, but got ${heard.body.length} of ${bytes} bytes`)
    }
  }
}

/** The SETTINGS and WINDOW_UPDATE frames of streams that the server has written since the last call. */
function windowChanges(rig: Rig): string[] {
  return rig.frames().flatMap(({ type, streamId, payload }) => {
    if (type === FrameType.SETTINGS && payload.length === 6) return [`all=${payload.readUInt32BE(2)}`]
    return type === FrameType.WINDOW_UPDATE && streamId > 0 ? [`${streamId}+${payload.readUInt32BE(0)}`] : []
  })
}

/** Opens a stream that waits, and sends `frames` frames of 10,000 bytes on it. */
function sendWaiting(rig: Rig, streamId: number, frames: number): Http2Stream {
  rig.onRequest = stream => void stream.wait()
  rig.push(headers(streamId, POST, 0))
  for (let i = 0; i < frames; i++) rig.push(data(streamId, Buffer.alloc(10_000)))
  return rig.requests.at(-1)!
}

t.test('streams with a slot always progress, whatever the other streams of the connection hold', async t => {
  let narrowedRuns = 0
  const property = fc.property(
    fc.array(stepArbitrary, { minLength: 20, maxLength: 100, size: 'max' }),
    fc.constantFrom(0, 20_000, 10_000_000),
    (steps, budgetBytes) => {
      const channel = new Channel(SMALL_LIMITS, budgetBytes)
      for (const step of steps) channel.run(step)
      if (channel.server.connection.waitingStreams.narrowingBytes > 0) narrowedRuns += 1
      channel.serveAll()
      if (!channel.budget.take(budgetBytes) || channel.budget.take(1)) throw new Error('the budget is not whole again')
    },
  )
  await t.resolves(fc.assert(property, { seed: 17, numRuns: process.env.TEST_LONG ? 3_000 : 100 }))
  t.ok(narrowedRuns > 50, `${narrowedRuns} runs ended with narrow windows`)
})

t.test('with the default limits, a full connection of large calls is served one by one', async t => {
  const channel = new Channel({}, 64 * KIB * KIB)
  channel.run({ kind: 'settle' })
  for (let i = 0; i < DEFAULT_HTTP2_LIMITS.concurrentStreamsMax; i++) {
    channel.run({ kind: 'open', bytes: 300_000, waits: true })
  }
  channel.run({ kind: 'settle' })
  t.ok(channel.server.connection.heldBytes <= 6 * KIB * KIB)
  for (let i = 0; i < 5; i++) {
    channel.run({ kind: 'turn', pick: channel.waiting.length - 1, fate: 'served' })
    channel.run({ kind: 'settle' })
  }
  t.equal(channel.calls.filter(({ heard }) => heard.body.length === 300_000).length, 5)
})

t.test('windows are narrow only from the limit until a second later, when nothing is held', async t => {
  const rig = readyRig('server', { limits: SMALL_LIMITS })
  rig.push(headers(1, POST, 0))
  const first = sendWaiting(rig, 3, 5)
  t.strictSame(windowChanges(rig), [], 'up to the limit')
  const second = sendWaiting(rig, 5, 1)
  t.strictSame(windowChanges(rig), ['all=1000', '1+69000'], 'the stream that does not wait keeps its window')
  rig.push(ACK)
  first.admit()
  second.admit()
  t.strictSame(windowChanges(rig), ['3+69000', '5+69000'])
  rig.clock.advanceSync(1_000)
  sendWaiting(rig, 7, 0).admit()
  t.strictSame(windowChanges(rig), ['all=70000'])
})

t.test('the budget of all connections narrows the windows of each, also of a new one', async t => {
  const waitingBudget = new WaitingBudget(30_000)
  const [one, other] = [0, 1].map(() => readyRig('server', { limits: SMALL_LIMITS, waitingBudget })) as [Rig, Rig]
  sendWaiting(one, 1, 3)
  t.strictSame(windowChanges(one), [])
  sendWaiting(other, 1, 1)
  t.strictSame(windowChanges(other), ['all=1000'])
  t.strictSame(windowChanges(new Rig('server', { limits: SMALL_LIMITS, waitingBudget })), ['all=1000'])
  for (const rig of [one, other]) rig.connection.transportClosed('closed')
  t.ok(waitingBudget.take(30_000), 'closed connections return their part')
})

t.test('a request that is answered while it waits frees its body', async t => {
  const waitingBudget = new WaitingBudget(30_000)
  const rig = readyRig('server', { waitingBudget })
  const stream = sendWaiting(rig, 1, 2)
  rig.push(data(1, 'end', Flag.END_STREAM))
  stream.sendHead(fieldsOf(':status', '503'), true)
  t.equal(stream.heldBytes, 0)
  t.ok(waitingBudget.take(30_000))
})

t.test('a peer that ignores the narrow windows is disconnected', async t => {
  for (const [acknowledges, detail] of [
    [true, 'DATA beyond the windows of waiting streams'],
    [false, 'DATA beyond the window of the connection'],
  ] as const) {
    const rig = readyRig('server', { limits: SMALL_LIMITS })
    sendWaiting(rig, 1, 6)
    if (acknowledges) rig.push(ACK)
    for (const streamId of [3, 5, 7]) sendWaiting(rig, streamId, 6)
    t.strictSame(rig.ends, [{ by: 'us', code: ErrorCode.FLOW_CONTROL_ERROR, detail }])
  }
})
