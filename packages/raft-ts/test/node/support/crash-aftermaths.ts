import { createHash } from 'node:crypto'
import { silentLogger } from '@waiter/base'
import type { NodeId } from '../../../src/index.ts'
import { recover } from '../../../src/node/wal/recovery.ts'
import { IDS, interrupted, type Judge, Life } from './crash-life.ts'
import type { FaultDisk } from './fault-disk.ts'

/**
 * The lengths at which the last record is torn: its first byte, all but the first or last of its head, and around its
 * payload.
 */
const tornLengths = (bytes: number): number[] =>
  [1, 8, 9, 10, bytes >> 1, bytes - 1].filter((length, at, all) => length < bytes && all.indexOf(length) === at)

/** One way in which the power comes back after a crash. */
interface Aftermath {
  readonly story: string
  readonly disks: ReadonlyMap<NodeId, FaultDisk>
}

/**
 * Every way: each unsynced write and each change of a name, on each of the disks, has survived or not; and of the record
 * that was written last to a file only a part.
 */
function* aftermaths({ cluster }: Life): Generator<Aftermath> {
  const disks = IDS.map(id => ({ id, disk: cluster.member(id).disk, writes: cluster.member(id).disk.unsynced() }))
  const offsets = disks.map((_, at) => disks.slice(0, at).reduce((sum, { writes }) => sum + writes.length, 0))
  const count = disks.reduce((sum, { writes }) => sum + writes.length, 0)
  const lose = (subset: number, torn: { node: NodeId; at: number; bytes: number } | undefined): Aftermath => {
    const after = disks.map(({ id, disk }, at) => {
      const survives = (write: number): boolean => ((subset >> (offsets[at]! + write)) & 1) === 1
      const bytesOf = (write: number): number | undefined =>
        torn?.node === id && torn.at === write ? torn.bytes : undefined
      return [id, disk.afterPowerLoss(survives, bytesOf)] as const
    })
    const tearing = torn === undefined ? '' : `, write ${torn.at} of node ${torn.node} torn after ${torn.bytes} bytes`
    return { story: `survivors ${subset.toString(2).padStart(count, '0')}${tearing}`, disks: new Map(after) }
  }
  for (let subset = 0; subset < 2 ** count; subset++) {
    yield lose(subset, undefined)
    for (const [at, { id, writes }] of disks.entries()) {
      for (const [index, write] of writes.entries()) {
        if (write.kind === 'name' || !write.isLast || ((subset >> (offsets[at]! + index)) & 1) === 0) continue
        for (const bytes of tornLengths(write.bytes)) yield lose(subset, { node: id, at: index, bytes })
      }
    }
  }
}

/**
 * The state that the nodes recover from these disks. With equal state they behave alike, whichever bytes of a torn
 * record are left: `wal.test.ts` cuts a log at every byte and continues to write.
 */
async function knowledgeOf(disks: ReadonlyMap<NodeId, FaultDisk>): Promise<string> {
  const known = [...disks.values()].map(async disk => {
    const { hardState, snapshot, entries, needsInstallRecord } = await recover(disk.open(), '/raft', silentLogger)
    const content = disk
      .names()
      .flatMap(name => (name.endsWith('.snapshot') ? disk.bytesOf(name).toString('base64') : []))
    return [hardState, snapshot, entries.map(({ index, term }) => [index, term]), needsInstallRecord, content]
  })
  return JSON.stringify(await Promise.all(known))
}

export interface AftermathReport {
  readonly calls: number
  readonly ways: number
  /** The aftermaths that differ on the disks. */
  readonly seen: number
  /** The aftermaths that differ to the nodes. */
  readonly tried: number
  readonly violations: readonly string[]
}

/** Fails the power at each disk call, and restarts the nodes from each aftermath. */
export async function tryAftermaths(): Promise<AftermathReport> {
  const violations: string[] = []
  const judge: Judge = { fail: message => violations.push(message) }
  const [seen, tried] = [new Set<string>(), new Set<string>()]
  let ways = 0
  let call = 1
  for (; ; call++) {
    const life = new Life()
    if (!(await interrupted(life, call, () => life.script()))) break
    const { memory } = life
    for (const { story, disks } of aftermaths(life)) {
      ways++
      // Other survivors, or another call, may have come to the same bytes on all disks and the same promises.
      const state = createHash('sha256').update(memory)
      for (const disk of disks.values()) state.update(disk.content).update('|')
      const digest = state.digest('base64')
      if (seen.has(digest)) continue
      seen.add(digest)
      const known = createHash('sha256')
        .update(memory)
        .update(await knowledgeOf(disks))
        .digest('base64')
      if (tried.has(known)) continue
      tried.add(known)
      await life.after(disks).verify(judge, `power fails at call ${call}, ${story}`)
    }
  }
  return { calls: call - 1, ways, seen: seen.size, tried: tried.size, violations }
}
