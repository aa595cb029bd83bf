import { Readable, type Writable } from 'node:stream'
import type { ServerReadableStream } from '@grpc/grpc-js'
import { WaiterError } from '@waiter/base'
import {
  HistoryServiceClient,
  type HistoryServiceServer,
  HistoryServiceService,
  type WriteHistoryFileRequest,
} from '../generated/waiter/v1/history.ts'
import { callMethod, callUnary } from './call-unary.ts'
import { channelOptions } from './channel-options.ts'
import { ClientPool } from './client-pool.ts'
import type { NodeAuth } from './node-auth.ts'
import type { RpcService } from './rpc-server.ts'
import { createUnaryAnswer } from './unary-answer.ts'

const PIECE_BYTES = 256 * 1024
/** The limit on a file that a host accepts. An hour of 10,000 busy services has about 80 MiB. */
const FILE_BYTES_MAX = 256 * 1024 * 1024
const WRITE_MS_MAX = 120_000

/** The history files of one host. A file appears whole, and never changes. */
export interface HistoryFolder {
  list(): Promise<readonly string[]>
  /** Returns a buffer that belongs to the caller. It has fewer bytes than asked if the file ends before. */
  read(name: string, offset: number, length: number): Promise<Buffer>
  /** Does not keep `content`. @param isDurable true if the file must survive a power loss */
  write(name: string, content: Buffer, isDurable: boolean): Promise<void>
  remove(names: readonly string[]): Promise<void>
}

/** Another host with a control node. */
export interface HistoryPeer {
  readonly hostId: string
  /** True if the host is to have a copy of every file. */
  readonly keeps: boolean
  readonly folder: HistoryFolder
}

/** The places where a leader keeps the history. */
export interface HistoryHosts {
  readonly local: HistoryFolder
  peers(): readonly HistoryPeer[]
  /** @returns a function that unsubscribes */
  onPeersChange(listener: () => void): () => void
}

/** Offers a host's folder to the leader. */
export function serveHistory(folder: HistoryFolder): RpcService {
  const answer = createUnaryAnswer()
  const handlers: HistoryServiceServer = {
    listHistoryFiles: (_call, callback) => answer(callback, async () => ({ names: [...(await folder.list())] })),
    readHistoryFile: ({ request: { name, offset, length } }, callback) =>
      answer(callback, async () => ({ content: await folder.read(name, offset, Math.min(length, PIECE_BYTES)) })),
    writeHistoryFile: (call, callback) => answer(callback, () => receive(call, folder)),
    removeHistoryFiles: ({ request }, callback) =>
      answer(callback, () => folder.remove(request.names).then(() => ({}))),
  }
  return { definition: HistoryServiceService, handlers }
}

async function receive(
  call: ServerReadableStream<WriteHistoryFileRequest, unknown>,
  folder: HistoryFolder,
): Promise<object> {
  const pieces: Uint8Array[] = []
  let last: WriteHistoryFileRequest | undefined
  let bytes = 0
  // Keep the call open if the loop ends early, so that the error can still be sent.
  for await (last of call.iterator({ destroyOnReturn: false }) as AsyncIterable<WriteHistoryFileRequest>) {
    pieces.push(last.piece)
    bytes += last.piece.length
    if (bytes > FILE_BYTES_MAX) break
  }
  if (last?.bytes !== bytes || bytes > FILE_BYTES_MAX)
    throw new WaiterError('A file of the statistics is incomplete or too large.', { code: 'WTR_PROTOCOL' })
  await folder.write(last.name, Buffer.concat(pieces), last.isDurable)
  return {}
}

/** The clients of `HistoryService`. Connections are opened on first use. */
export class HistoryClients {
  readonly #pool: ClientPool<HistoryServiceClient>

  constructor(auth: NodeAuth) {
    const options = { ...channelOptions(auth), 'grpc.enable_retries': 0 }
    this.#pool = new ClientPool(address => new HistoryServiceClient(address, auth.channelCredentials, options))
  }

  /** Returns the folder of the host whose control process has this address. */
  folderAt(address: string): HistoryFolder {
    const client = (): HistoryServiceClient => this.#pool.get(address)
    return {
      list: async () => (await callMethod(client(), 'listHistoryFiles', {})).names,
      read: async (name, offset, length) => {
        const pieces: Uint8Array[] = []
        for (let done = 0; done < length; done += PIECE_BYTES) {
          const request = { name, offset: offset + done, length: Math.min(PIECE_BYTES, length - done) }
          const { content } = await callMethod(client(), 'readHistoryFile', request)
          pieces.push(content)
        }
        return Buffer.concat(pieces)
      },
      write: async (name, content, isDurable) => {
        await callUnary((...rest) => {
          const call = client().writeHistoryFile(...rest)
          Readable.from(piecesOf(name, content, isDurable)).pipe(call as Writable)
          return call
        }, WRITE_MS_MAX)
      },
      remove: async names => {
        await callMethod(client(), 'removeHistoryFiles', { names: [...names] })
      },
    }
  }

  close(): void {
    this.#pool.close()
  }
}

function* piecesOf(name: string, content: Buffer, isDurable: boolean): Generator<WriteHistoryFileRequest> {
  for (let at = 0; at < content.length; at += PIECE_BYTES)
    yield { name, bytes: content.length, isDurable, piece: content.subarray(at, at + PIECE_BYTES) }
}
