import { setTimeout as pause } from 'node:timers/promises'
import { silentLogger, WaiterError } from '@waiter/base'
import type { KeyValueStore } from '@waiter/store'
import { StoreMirror } from '@waiter/store/port'
import { eventually } from '@waiter/testkit'
import type { RedisServer, SentinelGroup } from '@waiter/testkit/redis'
import { FAULTS } from './faults.ts'
import type { Append, Round } from './judge-round.ts'
import { repeat } from './repeat.ts'

export const KEY_PREFIX = 'chaos'
/** Writers work undisturbed for this long before and after a fault. */
const CALM_MS = 1_000

export interface RoundOptions {
  readonly group: SentinelGroup
  readonly stores: readonly KeyValueStore[]
  /** Of the list; no other round uses it. */
  readonly key: string
  readonly fault: string
  readonly pauseMs: number
}

/** All stores append to one list while a fault hits Redis. */
export async function runRound({ group, stores, key, fault, pauseMs }: RoundOptions): Promise<Round> {
  const mirrors = stores.map(store => new StoreMirror({ store, prefix: key, parse: toList, log: silentLogger }))
  for (const mirror of mirrors) void mirror.run()
  const appends: Append[] = []
  let ids = 0
  const stopWriting = repeat(stores, pauseMs, async store => void appends.push(await append(store, key, `${ids++}`)))
  const acknowledged = (firstId: number) =>
    appends.flatMap(({ id, outcome }) => (outcome === 'written' && Number(id) >= firstId ? [id] : []))
  const readList = async (server: RedisServer) =>
    toList(await server.call('HGET', `${KEY_PREFIX}:{store}:data`, `/${key}`)).slice(1)

  await pause(CALM_MS)
  const replicated = acknowledged(0)
  const before = await group.settled()
  await FAULTS[fault]?.({ group, ...before })
  const { primary } = await group.settled()
  // A write that began earlier may have gone to the former primary, however late it is acknowledged.
  const recoveredAt = ids
  const survived = await readList(primary)
  await pause(CALM_MS)
  await stopWriting()

  // Each write is on disk before its reply, so only a failover may lose any.
  const kept = new Set([...replicated, ...survived, ...acknowledged(primary === before.primary ? 0 : recoveredAt)])
  const final = await readList(primary)
  const watched = () => mirrors.map(mirror => mirror.find('') ?? [])
  const agree = () => watched().every(list => list.join() === final.join()) || undefined
  // The judge reports watchers that never agree.
  await eventually(agree, 'the watchers').catch(() => undefined)
  for (const mirror of mirrors) mirror.stop()
  return { appends, kept, final, watched: watched() }
}

async function append(store: KeyValueStore, key: string, id: string): Promise<Append> {
  try {
    const current = await store.get(key)
    const outcome = await store.compareAndSet(key, current?.version ?? 0, current ? `${current.value} ${id}` : id)
    return outcome.kind === 'written'
      ? { id, outcome: 'written', version: outcome.version }
      : { id, outcome: 'conflict' }
  } catch (error) {
    if (error instanceof WaiterError && error.code === 'WTR_STORE_UNAVAILABLE') return { id, outcome: 'unknown' }
    throw error
  }
}

function toList(text: string): string[] {
  return text.split(' ')
}
