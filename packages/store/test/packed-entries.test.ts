import { crc32 } from 'node:zlib'
import { createPrng } from '@waiter/base'
import { encodeCommand } from 'raft-ts'
import { KeyValueStateMachine } from 'raft-ts/node'
import t from 'tap'
import { Digests, findDifferences } from '../src/digests.ts'
import { unpackEntry } from '../src/packed-entries.ts'
import { createBufferSweeper } from '../src/port.ts'
import { ReplicatedMap } from '../src/raft/replicated-map.ts'
import { TextPacker } from '../src/text-packer.ts'
import { RaftGroup } from './support/raft-group.ts'

const SETTINGS = Array.from({ length: 100 }, (_, at) => at ** 4).join()
const ENTRIES = Array.from({ length: 50 }, (_, at) => ({
  key: `tokens/${100 + at}`,
  value: `größe ${at} ${SETTINGS}`,
  version: at + 1,
}))
const LAST = ENTRIES.at(-1)!
const WRITES = ENTRIES.map(({ key, value }) => ({ key, value, expected: 0 }))

function fill<Machine extends KeyValueStateMachine | ReplicatedMap>(machine: Machine): Machine {
  machine.apply(1, encodeCommand({ kind: 'writeAll', session: 0, sequence: 0, firstPending: 0, writes: WRITES }))
  return machine
}

t.test('random texts are unpacked exactly, in any order', async t => {
  for (let seed = 1; seed <= 10; seed++) {
    const random = createPrng(seed)
    const letters = [...'a\0ö😀\ufeff"bcdefghijklmnopqrstu'].slice(0, 2 * seed)
    const word = () =>
      Array.from({ length: random.below(2 ** random.below(11)) }, () => letters[random.below(letters.length)]).join('')
    const words = Array.from({ length: 30 }, word)
    const piece = () => (words[random.below(40)] ?? word()).repeat(1 + random.below(3))
    const texts = Array.from({ length: 300 }, () => Array.from({ length: random.below(40) }, piece).join(''))
    const packer = new TextPacker()
    const pairs = texts.map(text => ({ text, packed: packer.pack(text) })).filter(({ packed }) => packed !== undefined)
    t.ok(pairs.length > 100)
    t.ok(
      pairs.reverse().every(({ text, packed }) => packer.unpack(packed!) === text),
      `seed ${seed}`,
    )
  }
})

t.test('a text is packed only if it fits, survives the encoding and shrinks', async t => {
  const packer = new TextPacker()
  for (const { value } of ENTRIES) packer.pack(value)
  t.ok(packer.pack(SETTINGS)!.length < SETTINGS.length / 5)
  const longest = 'größer, größ'.repeat(3_072)
  t.equal(packer.unpack(packer.pack(longest)!), longest)
  for (const text of [`${longest}a`, `${SETTINGS}\ud800`, 'unlike the others']) t.equal(packer.pack(text), undefined)
})

t.test('written and restored entries are kept once and packed, and snapshots stay the same', async t => {
  const plain = fill(new KeyValueStateMachine())
  const restored = new ReplicatedMap()
  await restored.restore(ReadableStream.from(plain.capture()))
  for (const { map, state } of [fill(new ReplicatedMap()), restored]) {
    t.equal(state.get(LAST.key), map.get(LAST.key))
    t.notOk(Object.hasOwn(state.get(LAST.key)!, 'value'))
    t.strictSame(state.list('').map(unpackEntry), ENTRIES)
    t.equal(Buffer.compare(map.encode(), plain.map.encode()), 0)
  }
})

t.test('packed entries match the digests of earlier releases without being unpacked', async t => {
  const known = new Digests(2)
  for (const { key, version, value } of ENTRIES) known.add(crc32(key), version, crc32(value))
  const unpacked = t.capture(TextPacker.prototype, 'unpack')
  const differences = await findDifferences(fill(new ReplicatedMap()).state.list(''), known.sums)
  t.strictSame(differences, { unchanged: [true, true], entries: [] })
  t.equal(unpacked().length, 0)
})

t.test('reads, lists and conflicts return plain entries', async t => {
  const group = await RaftGroup.start({ ids: [1] })
  t.teardown(() => group.closeAll())
  const store = await group.leader()
  await store.compareAndSetAll!(WRITES)
  t.strictSame(await store.get(LAST.key), LAST)
  t.strictSame(await Array.fromAsync(store.list('')), ENTRIES)
  t.strictSame(await store.compareAndSet(LAST.key, 0, 'other'), { kind: 'conflict', current: LAST })
})

t.test('a long transfer frees its buffers every two mebibytes', async t => {
  let collections = 0
  const sweep = createBufferSweeper(() => collections++)
  for (let piece = 0; piece < 5; piece++) sweep(2 ** 20)
  t.equal(collections, 2)
})

t.test('a snapshot frees its buffers while it is written, and keeps texts of every length', async t => {
  const map = new ReplicatedMap()
  const values = Array.from({ length: 90 }, (_, at) => `${'a'.repeat(at)}${'é😀'.repeat(at * 300)}`)
  for (const [at, value] of values.entries())
    map.apply(at + 1, encodeCommand({ kind: 'write', session: 0, sequence: 0, firstPending: 0, key: `k${at}`, value }))
  let collections = 0
  t.intercept(globalThis, 'gc', { value: () => collections++ })
  const pieces = [...map.capture()]
  t.equal(collections, 3)
  const restored = new ReplicatedMap()
  await restored.restore(pieces)
  t.ok(values.every((value, at) => restored.state.get(`k${at}`).value === value))
})
