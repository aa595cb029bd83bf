import { type Change, createBufferSweeper, type Versioned, writeBlocks } from '@waiter/store/port'
import type { WatchResponse } from '../generated/waiter/v1/key_value.ts'

/** A message of the initial listing ends with the entry that reaches this length. */
const BATCH_CHARS = 65_536

/** Turns a watch into messages. The initial listing goes in batches. */
export async function* renderWatch(changes: AsyncIterable<Change>): AsyncGenerator<WatchResponse> {
  const sweep = createBufferSweeper()
  let isBatching = true
  let batch: Versioned[] = []
  let chars = 0
  for await (const change of changes) {
    if (change.kind === 'bulk') {
      for (const block of writeBlocks(change.entries)) {
        yield render({ $case: 'block', value: block })
        sweep(block.length)
      }
      continue
    }
    if (change.kind === 'put' && isBatching) {
      const { key, value, version } = change.entry
      batch.push({ key, value, version })
      chars += key.length + value.length
      if (chars < BATCH_CHARS) continue
    }
    if (batch.length > 0) {
      yield render({ $case: 'puts', value: { entries: batch } })
      sweep(chars)
      batch = []
      chars = 0
    }
    if (change.kind === 'delete') yield render({ $case: 'deleted', value: change })
    else if (change.kind === 'synced') {
      isBatching = false
      yield render({ $case: 'syncedVersion', value: change.version }, [...(change.unchanged ?? [])])
    } else if (!isBatching) yield render({ $case: 'put', value: change.entry })
  }
}

function render(change: WatchResponse['change'], unchanged: boolean[] = []): WatchResponse {
  return { change, unchanged }
}
