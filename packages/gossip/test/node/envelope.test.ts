import t from 'tap'
import { ENVELOPE_BYTES, Envelope } from '../../src/node/envelope.ts'
import { encodeFrame, FRAME_BYTES_MAX, FrameReader } from '../../src/node/frames.ts'
import { deriveKey } from '../../src/node/keys.ts'
import { RateLimit } from '../../src/node/rate-limit.ts'

const key = deriveKey('a secret that is long enough', 'test')
let nowMs = 1_700_000_000_000
let wallShiftMs = 0
const clocks = { nowMs: (): number => nowMs, wallMs: (): number => nowMs + wallShiftMs }
const pair = () => [new Envelope([key], clocks), new Envelope([key], clocks)] as const

t.test('a sealed packet is accepted once, and its replay is rejected', async t => {
  const [sender, receiver] = pair()
  const packet = sender.seal('hello')
  t.equal(packet.length, ENVELOPE_BYTES + 5)
  t.strictSame(receiver.open(packet), { body: 'hello' })
  t.strictSame(receiver.open(packet), { refusal: 'replay' })
  t.not(sender.seal('hello').compare(packet), 0, 'no two are the same')
})

t.test('nonces are forgotten once their packets have expired, and no replay passes', async t => {
  const [sender, receiver] = pair()
  const packets = Array.from({ length: 600 }, () => {
    nowMs += 1_000
    const packet = sender.seal('hello')
    return { packet, isOpened: 'body' in receiver.open(packet) }
  })
  t.ok(packets.every(({ isOpened }) => isOpened))
  t.ok(receiver.nonceCount <= 130, `${receiver.nonceCount} nonces are those of about two minutes`)
  t.ok(packets.every(({ packet }) => 'refusal' in receiver.open(packet)))
})

t.test('a modified, truncated or extended packet is rejected', async t => {
  const [sender, receiver] = pair()
  const packet = sender.seal('hello')
  for (let at = 0; at < packet.length; at++) {
    const changed = Buffer.from(packet)
    changed[at]! ^= 1
    t.ok('refusal' in receiver.open(changed), `byte ${at}`)
  }
  for (const other of [packet.subarray(1), packet.subarray(0, -1), Buffer.concat([packet, Buffer.alloc(1)])]) {
    t.ok('refusal' in receiver.open(other))
  }
  t.strictSame(receiver.open(Buffer.alloc(3)), { refusal: 'size' })
  t.strictSame(receiver.open(Buffer.alloc(1_401)), { refusal: 'size' })
  t.strictSame(receiver.open(packet), { body: 'hello' }, 'the true one still counts')
})

t.test('a packet with a timestamp too far in the past or future is rejected', async t => {
  const [sender, receiver] = pair()
  const packet = sender.seal('hello')
  for (const awayMs of [-60_001, 60_001]) {
    nowMs -= awayMs
    t.strictSame(receiver.open(packet), { refusal: 'time' })
    nowMs += awayMs
  }
})

t.test('a packet from before a restart is refused after it', async t => {
  const [sender, receiver] = pair()
  const packet = sender.seal('hello')
  t.ok('body' in receiver.open(packet))
  nowMs += 5
  const [, restarted] = pair()
  t.strictSame(restarted.open(packet), { refusal: 'time' })
  t.strictSame(restarted.open(sender.seal('new')), { body: 'new' })
})

t.test('a jump of a shared wall clock does not disrupt packets', async t => {
  const [sender, receiver] = pair()
  t.teardown(() => {
    wallShiftMs = 0
  })
  const before = sender.seal('before')
  for (const byMs of [-3_600_000, 7_200_000]) {
    wallShiftMs += byMs
    t.strictSame(receiver.open(sender.seal('hello')), { body: 'hello' })
    t.strictSame(receiver.open(before), { refusal: 'time' }, 'but packets in flight are lost')
    const sent = sender.seal('to a former process')
    nowMs += 5
    const [, restarted] = pair()
    t.strictSame(restarted.open(sent), { refusal: 'time' })
  }
})

t.test('a packet whose nonce was evicted by a flood cannot be replayed', async t => {
  const [sender] = pair()
  const receiver = new Envelope([key], clocks, 1_000)
  nowMs += 30_000
  const ahead = sender.seal('of a sender whose clock is ahead')
  nowMs -= 30_000
  t.ok('body' in receiver.open(ahead))
  const first = sender.seal('first')
  t.strictSame(receiver.open(first), { body: 'first' })
  for (let index = 0; index < 1_200; index++) {
    if (index % 10 === 0) nowMs++
    receiver.open(sender.seal(''))
  }
  t.ok('refusal' in receiver.open(first))
  t.ok('refusal' in receiver.open(ahead))
  nowMs += 30_000
  t.strictSame(receiver.open(sender.seal('new')), { body: 'new' }, 'and new packets are still accepted')
})

t.test('keys differ by secret, cluster and purpose', async t => {
  const others = [deriveKey('a secret that is long enough', 'other'), deriveKey('another secret, long enough', 'test')]
  const all = [key, ...others].flatMap(({ packets, streams }) => [packets.export(), streams])
  t.equal(new Set(all.map(bytes => bytes.toString('hex'))).size, 6)
  const [sender] = pair()
  t.strictSame(new Envelope([others[0]!], clocks).open(sender.seal('x')), { refusal: 'key' })
})

t.test('packets are rate-limited per source, and excess sources share one limit', async t => {
  const rate = new RateLimit(2)
  t.strictSame(
    [1, 2, 3].map(() => rate.admits('a', 0)),
    [true, true, false],
  )
  t.ok(rate.admits('b', 0))
  t.ok(rate.admits('a', 1_000), 'the next second')
  for (let index = 0; index < 1_100; index++) rate.admits(`source ${index}`, 2_000)
  t.notOk(rate.admits('one more', 2_000))
})

t.test('frames are reassembled from any segmentation, and oversized ones are rejected', async t => {
  const texts = ['', 'a', 'ü'.repeat(1_000)]
  const bytes = Buffer.concat(texts.map(encodeFrame))
  for (const step of [1, 3, 1_000, bytes.length]) {
    const seen: string[] = []
    const reader = new FrameReader()
    for (let at = 0; at < bytes.length; at += step)
      t.ok(reader.push(bytes.subarray(at, at + step), text => seen.push(text)))
    t.strictSame(seen, texts)
  }
  const long = Buffer.alloc(4)
  long.writeUInt32BE(FRAME_BYTES_MAX + 1)
  t.notOk(new FrameReader().push(long, () => t.fail()))
})
