import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '../../../packages/base/src/index.ts'
import { openWal, type RaftNodeEvent, type Transport } from '../../../packages/raft-ts/src/node/index.ts'
import { openRaftStore, type RaftStore } from '../../../packages/store/src/index.ts'
import type { GrowthCase } from '../growth-case.ts'

const USUAL_MEGABYTES = 30
const VALUE_BYTES = 360_000
const WRITES = 2_000
/** A leader that does nothing else for so long is missed by others. */
const TURN_MS_MAX = 100

/**
 * Measures the writes of `token-write` inside the process, in CPU time, which other load does not affect. There are
 * enough writes to cause a snapshot at both sizes.
 */
export const growthCase: GrowthCase = {
  name: 'store-write',
  about: `${WRITES} writes of 360 KB to one control node's store of ${USUAL_MEGABYTES} MB (10x: ${USUAL_MEGABYTES * 10} MB)`,
  unit: 'ms of cpu per write',
  measure: async scale => {
    const directory = mkdtempSync(join(tmpdir(), 'waiter-growth-'))
    const count = Math.ceil((USUAL_MEGABYTES * scale * 1e6) / VALUE_BYTES)
    let snapshots = 0
    const store = await openStore(directory, event => {
      if (event.kind === 'snapshotCreated') snapshots += 1
    })
    try {
      const versions: number[] = []
      for (let place = 0; place < count; place++) versions.push(await write(store, place, 0, 0))
      snapshots = 0
      const turns = watchTurns()
      const before = process.cpuUsage()
      for (let at = 0; at < WRITES; at++) {
        const place = at % count
        versions[place] = await write(store, place, versions[place] ?? 0, at)
      }
      const { user, system } = process.cpuUsage(before)
      const longestTurnMs = Math.round(turns.end())
      return {
        cost: Number(((user + system) / 1_000 / WRITES).toFixed(2)),
        figures: { longestTurnMs, snapshots },
        missed:
          longestTurnMs > TURN_MS_MAX ? [`one turn took ${longestTurnMs} ms, at most ${TURN_MS_MAX} is the goal`] : [],
      }
    } finally {
      await store.close()
      rmSync(directory, { recursive: true })
    }
  },
}

async function write(store: RaftStore, place: number, version: number, round: number): Promise<number> {
  const outcome = await store.compareAndSet(`tokens/${place}`, version, `${round}-`.padEnd(VALUE_BYTES, 'x'))
  if (outcome.kind !== 'written') throw new Error(`a write came to ${outcome.kind}`)
  return outcome.version
}

async function openStore(directory: string, onEvent: (event: RaftNodeEvent) => void): Promise<RaftStore> {
  return await openRaftStore({
    id: 1,
    bootstrap: [1],
    storage: await openWal({ directory }),
    transport: ALONE,
    forward: async () => ({ kind: 'failed', mayHaveHappened: false, leader: 0, why: 'there is no other node' }),
    onEvent,
    log: silentLogger,
  })
}

/** The longest time that the processor spent on one turn of the event loop. */
function watchTurns(): { end(): number } {
  const spentMs = (): number => {
    const { user, system } = process.threadCpuUsage()
    return (user + system) / 1_000
  }
  let last = spentMs()
  let longestMs = 0
  let hasEnded = false
  const turn = (): void => {
    const now = spentMs()
    longestMs = Math.max(longestMs, now - last)
    last = now
    if (!hasEnded) setImmediate(turn)
  }
  setImmediate(turn)
  return {
    end: () => {
      hasEnded = true
      return longestMs
    },
  }
}

const ALONE: Transport = {
  start: async () => undefined,
  send: () => undefined,
  sendSnapshot: async () => undefined,
  stop: async () => undefined,
}
