import type { Logger } from '@waiter/base'
import type { KeyValueStore, OnceOutcome, WriteSessions } from '@waiter/store'
import { type Recovery, storeLimit } from '@waiter/store/port'
import type { CompareAndSetResponse, KeyValueServiceServer } from '../generated/waiter/v1/key_value.ts'
import { renderWatch } from './render-watch.ts'
import { serveStream } from './serve-stream.ts'
import { createUnaryAnswer } from './unary-answer.ts'

const RECOVERIES: readonly Recovery[] = ['write-back', 'accept-loss', 'confirm']

/** Creates the gRPC handlers for a store. Errors keep their `WTR_` code, so that the client can rebuild them. */
export function createKeyValueHandlers(
  store: KeyValueStore & Partial<WriteSessions>,
  log: Logger,
): KeyValueServiceServer {
  const answer = createUnaryAnswer(err =>
    log.warn({ err }, 'could not serve a store call from another process; returning the error to it'),
  )
  return {
    get: (call, callback) => answer(callback, async () => ({ entry: await store.get(call.request.key) })),
    compareAndSet: (call, callback) =>
      answer(callback, async () => {
        const { key, expected, value, id } = call.request
        if (id === undefined || store.compareAndSetOnce === undefined)
          return toResponse(await store.compareAndSet(key, expected, value))
        return toResponse(await store.compareAndSetOnce({ key, expected, value }, id))
      }),
    compareAndSetAll: (call, callback) =>
      answer(callback, async () => {
        if (store.compareAndSetAll === undefined) throw storeLimit('This store writes one key at a time.')
        const writes = call.request.writes.map(({ key, expected, value }) => ({ key, expected, value }))
        const outcome = await store.compareAndSetAll(writes)
        return outcome.kind === 'written'
          ? { written: true, version: outcome.version }
          : { written: false, version: 0, current: outcome.current }
      }),
    openSession: (_call, callback) => answer(callback, async () => ({ session: (await store.openSession?.()) ?? 0 })),
    describeShared: (_call, callback) => answer(callback, async () => ({ health: await store.describeShared?.() })),
    recoverShared: (call, callback) =>
      answer(callback, async () => {
        const how = RECOVERIES.find(known => known === call.request.how)
        if (how === undefined) throw storeLimit(`This control node does not know the recovery "${call.request.how}".`)
        return { tokens: (await store.recoverShared?.(how)) ?? 0 }
      }),
    list: call =>
      void serveStream(call, async function* () {
        for await (const entry of store.list(call.request.prefix)) yield { entry }
      }),
    watch: call => {
      const { prefix, known, takesBlocks } = call.request
      void serveStream(call, signal => renderWatch(store.watch(prefix, signal, known, takesBlocks)))
    },
  }
}

const NOT_WRITTEN = { written: false, version: 0, current: undefined, refused: false, mayHaveHappened: false }

function toResponse(outcome: OnceOutcome): CompareAndSetResponse {
  switch (outcome.kind) {
    case 'written':
      return { ...NOT_WRITTEN, written: true, version: outcome.version }
    case 'conflict':
      return { ...NOT_WRITTEN, current: outcome.current }
    case 'refused':
      return { ...NOT_WRITTEN, refused: true, mayHaveHappened: outcome.mayHaveHappened }
  }
}
