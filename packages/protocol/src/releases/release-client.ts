import { once } from 'node:events'
import { Metadata, type ServiceError } from '@grpc/grpc-js'
import { WaiterError } from '@waiter/base'
import type { Bytes, NewRelease, ReleaseId, ReleaseRecord } from '@waiter/releases'
import { ReleaseServiceClient } from '../generated/waiter/v1/releases.ts'
import { callMethod, fromServiceError } from '../rpc/call-unary.ts'
import { channelOptions } from '../rpc/channel-options.ts'
import { ClientPool } from '../rpc/client-pool.ts'
import type { NodeAuth } from '../rpc/node-auth.ts'
import type { ClusterReleases, HeldReleases } from './release-service.ts'

/** The time limit of one upload, download or copy. */
export const TRANSFER_MS_MAX = 3_600_000
/** The time limit for asking a host which archives it has. */
const HELD_MS = 3_000
/** The time limit of a search, which reads the store and may ask the voters and then the other hosts. */
const FIND_MS = 15_000

const OPTIONS = {
  // Archives get connections of their own, so that they do not delay other calls to the same process.
  'grpc.use_local_subchannel_pool': 1,
  // Do not keep sent pieces in memory for a retry.
  'grpc.enable_retries': 0,
  // A ping waits behind the pieces that are on their way, which takes longer on a slow network.
  'grpc.keepalive_timeout_ms': 15_000,
}

/** The clients of `ReleaseService`. Connections are opened on first use. */
export class ReleaseClients {
  readonly #pool: ClientPool<ReleaseServiceClient>

  constructor(auth: NodeAuth) {
    const options = { ...channelOptions(auth), ...OPTIONS }
    this.#pool = new ClientPool(address => new ReleaseServiceClient(address, auth.channelCredentials, options))
  }

  /** Returns the calls for a router. Each goes to the control process that `findAddress` names at that time. */
  cluster(findAddress: () => string): ClusterReleases {
    const client = (): ReleaseServiceClient => this.#pool.get(findAddress())
    return {
      add: (release, archive) => add(client(), release, archive),
      find: async ids => {
        const { recordJsonById } = await callMethod(client(), 'findReleases', { ids: [...ids] }, FIND_MS)
        return new Map(Object.entries(recordJsonById).map(([id, json]) => [id, JSON.parse(json) as ReleaseRecord]))
      },
      renew: async id => {
        await callMethod(client(), 'renewRelease', { id })
      },
      read: id => read(client(), id, false),
    }
  }

  /** Returns the calls to the host of the control process at this address. */
  host(address: string): HeldReleases {
    const client = (): ReleaseServiceClient => this.#pool.get(address)
    return {
      listHeld: async ids => (await callMethod(client(), 'listHeld', { ids: [...ids] }, HELD_MS)).ids,
      readHeld: id => read(client(), id, true),
      copy: async request => {
        await callMethod(client(), 'copyRelease', request, TRANSFER_MS_MAX)
      },
    }
  }

  close(): void {
    this.#pool.close()
  }
}

/** Sends an archive with back pressure. It stops reading the archive as soon as the receiver has refused it. */
function add(client: ReleaseServiceClient, release: NewRelease, archive: Bytes): Promise<ReleaseRecord> {
  return new Promise((resolve, reject) => {
    const answered = new AbortController()
    const call = client.addRelease(new Metadata(), { deadline: Date.now() + TRANSFER_MS_MAX }, (error, response) => {
      answered.abort()
      if (error === null) resolve(JSON.parse(response.recordJson) as ReleaseRecord)
      else reject(toTransferError(error))
    })
    const send = async (): Promise<void> => {
      call.write({ part: { $case: 'releaseJson', value: JSON.stringify(release) } })
      for await (const value of archive) {
        if (answered.signal.aborted) return
        if (!call.write({ part: { $case: 'piece', value } })) await once(call, 'drain', answered)
      }
      call.end()
    }
    send().catch(error => {
      if (answered.signal.aborted) return
      reject(error)
      call.cancel()
    })
  })
}

async function* read(client: ReleaseServiceClient, id: ReleaseId, isHeldOnly: boolean): AsyncGenerator<Uint8Array> {
  const call = client.readRelease({ id, isHeldOnly }, { deadline: Date.now() + TRANSFER_MS_MAX })
  // Cancelling a call emits an error, which must have a listener.
  call.on('error', () => undefined)
  try {
    for await (const { piece } of call) yield piece
  } catch (error) {
    throw toTransferError(error as ServiceError)
  } finally {
    call.cancel()
  }
}

function toTransferError(error: ServiceError): WaiterError {
  const known = fromServiceError(error)
  if (known.code !== 'WTR_CONTROL_UNREACHABLE') return known
  return new WaiterError('The connection to a control node failed during the transfer of a release. Try again.', {
    code: 'WTR_RELEASE_UNAVAILABLE',
    status: 503,
    retryable: true,
    cause: error,
  })
}
