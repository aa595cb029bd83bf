import { type Change, createBufferSweeper, findDifferences, type Versioned } from '@waiter/store/port'
import type { WatchRequest, WatchResponse } from '../generated/waiter/v1/key_value.ts'

/** A message of the initial listing ends with the entry that reaches this length. */
const BATCH_CHARS = 65_536

/** Turns a watch into messages. The initial listing leaves out what the caller has, and goes in batches if it may. */
export async function* renderWatch(
  changes: AsyncIterable<Change>,
  { known, takesBatches }: WatchRequest,
): AsyncGenerator<WatchResponse> {
  let listed: Versioned[] | undefined = []
  for await (const change of changes) {
    if (change.kind === 'delete') yield render({ $case: 'deleted', value: change })
    else if (change.kind === 'synced') {
      const { entries, unchanged } = await findDifferences(listed ?? [], known)
      listed = undefined
      if (takesBatches) for (const batch of divide(entries)) yield render({ $case: 'puts', value: { entries: batch } })
      else for (const value of entries) yield render({ $case: 'put', value })
      yield render({ $case: 'syncedVersion', value: change.version }, [...unchanged])
    } else if (listed === undefined) yield render({ $case: 'put', value: change.entry })
    else listed.push(change.entry)
  }
}

function render(change: WatchResponse['change'], unchanged: boolean[] = []): WatchResponse {
  return { change, unchanged }
}

function* divide(entries: readonly Versioned[]): Generator<Versioned[]> {
  const sweep = createBufferSweeper()
  let batch: Versioned[] = []
  let chars = 0
  for (const { key, value, version } of entries) {
    batch.push({ key, value, version })
    chars += key.length + value.length
    if (chars < BATCH_CHARS) continue
    yield batch
    sweep(chars)
    batch = []
    chars = 0
  }
  if (batch.length > 0) yield batch
}
