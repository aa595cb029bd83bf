import type { ServiceError } from '@grpc/grpc-js'
import { WaiterError } from '@waiter/base'
import {
  bytesOf,
  type Change,
  checkKey,
  checkValue,
  checkWrites,
  EntryPacker,
  type KeyValueStore,
  type Outcome,
  VALUE_BYTES_MAX,
  type Versioned,
} from '@waiter/store/port'
import type {
  CompareAndSetAllResponse,
  DescribeSharedResponse,
  GetResponse,
  ListResponse,
  WatchResponse,
} from '../generated/waiter/v1/key_value.ts'
import { callMethod, fromServiceError } from './call-unary.ts'
import { ClientPool } from './client-pool.ts'
import { createRpcClients } from './clients.ts'
import type { ControlLocator } from './control-locator.ts'
import { LedCalls, mayDoElsewhere, wasNeverSent } from './led-calls.ts'
import type { NodeAuth } from './node-auth.ts'
import { RemoteWrites } from './remote-writes.ts'

/** The timeout of a bulk write. A control node allows 30 s for a large one. */
const WRITE_ALL_MS = 40_000

/**
 * Creates a router's client of the cluster's store, over gRPC. It calls the leader first. If the leader fails or
 * changes before it responds, the call is retried at another control node (`LedCalls`, `RemoteWrites`).
 */
export function createRemoteStore(locator: ControlLocator, auth: NodeAuth): KeyValueStore {
  const clients = new ClientPool(createRpcClients(auth).keyValue)
  const calls = new LedCalls(locator, clients)
  const writes = new RemoteWrites(calls)
  return {
    get: async key => {
      const response = await calls.call<GetResponse>((client, ...rest) => client.get({ key }, ...rest), mayDoElsewhere)
      return response.entry
    },
    compareAndSet: async (key, expected, value): Promise<Outcome> => {
      // Check the key on the client too, because encoding would silently change malformed Unicode.
      checkKey(key)
      if (value !== undefined) checkValue(value)
      return await writes.compareAndSet({ key, expected, value })
    },
    compareAndSetAll: async (list): Promise<Outcome> => {
      checkWrites(list)
      const request = { writes: list.map(write => ({ ...write })) }
      // The client does not retry this call. The control node retries it under a single request id.
      const { written, version, current } =
        bytesOf(list) > VALUE_BYTES_MAX
          ? await callMethod(clients.get(locator.leader() ?? locator.any()), 'compareAndSetAll', request, WRITE_ALL_MS)
          : await calls.call<CompareAndSetAllResponse>(
              (client, ...rest) => client.compareAndSetAll(request, ...rest),
              wasNeverSent,
            )
      return written ? { kind: 'written', version } : { kind: 'conflict', current }
    },
    list: async function* (prefix): AsyncIterable<Versioned> {
      const listing = clients.get(locator.any()).list({ prefix })
      try {
        for await (const { entry } of listing as AsyncIterable<ListResponse>) if (entry) yield entry
      } catch (error) {
        throw fromServiceError(error as ServiceError)
      } finally {
        listing.cancel()
      }
    },
    watch: async function* (prefix, signal, known = [], takesBlocks = false): AsyncIterable<Change> {
      const address = locator.any()
      const watching = clients.get(address).watch({ prefix, takesBatches: true, takesBlocks, known: [...known] })
      const packer = new EntryPacker()
      const cancel = (): void => watching.cancel()
      // Reopen the watch when the leader changes: the new leader gets updates first, and a hung node would stay silent.
      const unsubscribe = locator.onLeader(() => {
        if (locator.leader() !== address) cancel()
      })
      signal.addEventListener('abort', cancel, { once: true })
      if (signal.aborted) cancel()
      try {
        for await (const response of watching as AsyncIterable<WatchResponse>)
          for (const change of toChanges(response, packer)) if (!signal.aborted) yield change
      } catch (error) {
        if (signal.aborted) return
        throw fromServiceError(error as ServiceError)
      } finally {
        unsubscribe()
        signal.removeEventListener('abort', cancel)
        watching.cancel()
      }
    },
    describeShared: async () => {
      const { health } = await calls.call<DescribeSharedResponse>(
        (client, ...rest) => client.describeShared({}, ...rest),
        mayDoElsewhere,
      )
      return health
    },
    recoverShared: async how => {
      const { tokens } = await callMethod(clients.get(locator.any()), 'recoverShared', { how }, WRITE_ALL_MS)
      return tokens
    },
    close: async () => clients.close(),
  }
}

function toChanges({ change, unchanged }: WatchResponse, packer: EntryPacker): readonly Change[] {
  switch (change?.$case) {
    case 'put':
      return [{ kind: 'put', entry: change.value }]
    case 'puts':
      return change.value.entries.map(entry => ({ kind: 'put', entry }))
    case 'block':
      return [{ kind: 'bulk', entries: packer.readBlock(change.value) }]
    case 'deleted':
      return [{ kind: 'delete', ...change.value }]
    case 'syncedVersion':
      return [{ kind: 'synced', version: change.value, ...(unchanged.length > 0 && { unchanged }) }]
    default:
      throw new WaiterError('the control node speaks a newer protocol: upgrade this node', { code: 'WTR_PROTOCOL' })
  }
}
