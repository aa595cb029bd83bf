import assert from 'node:assert/strict'
import type { Change, Key, KeyValueStore, Outcome, Version, Versioned } from '@waiter/store'

/** Writes a key and asserts that the write succeeded. */
export async function put(store: KeyValueStore, key: Key, value: string | undefined, expected = 0): Promise<Version> {
  return written(await store.compareAndSet(key, expected, value))
}

/** Asserts that a write succeeded, and returns its version. */
export function written(outcome: Outcome): Version {
  assert.equal(outcome.kind, 'written', `expected a write, got ${JSON.stringify(outcome)}`)
  return (outcome as { readonly version: Version }).version
}

/** Lists all entries under a prefix. */
export async function listAll(store: KeyValueStore, prefix = ''): Promise<Versioned[]> {
  const entries: Versioned[] = []
  for await (const entry of store.list(prefix)) entries.push(entry)
  return entries
}

/** Reads a watch step by step. */
export interface WatchReader {
  /** Returns the next change. Fails if the watch has ended. */
  next(): Promise<Change>
  /** Asserts that the watch ends without an error. */
  ended(): Promise<void>
  abort(): void
}

/** Creates a watch reader. The watch starts with the first call to `next`. */
export function readWatch(store: KeyValueStore, prefix = ''): WatchReader {
  const controller = new AbortController()
  const iterator = store.watch(prefix, controller.signal)[Symbol.asyncIterator]()
  return {
    next: async () => {
      const step = await iterator.next()
      assert.equal(step.done ?? false, false, 'the watch has ended')
      return step.value as Change
    },
    ended: async () => {
      assert.equal((await iterator.next()).done, true, 'the watch goes on')
    },
    abort: () => controller.abort(),
  }
}

/** Asserts that the promise rejects with this error code. */
export async function failsWith(code: string, promise: Promise<unknown>): Promise<void> {
  await assert.rejects(promise, { name: 'WaiterError', code })
}
