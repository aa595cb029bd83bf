import type { RpcClients } from '@waiter/protocol'
import { AttachRequest, AttachResponse, BorrowRequest, BorrowResponse } from '@waiter/protocol/messages'
import type { Codec, ServerEnd, SimNetwork, SimStream } from './sim-network.ts'
import type { SimProcess } from './sim-time.ts'

type Writer = ReturnType<typeof AttachRequest.encode>

interface Bytes<T> {
  encode(message: T, writer: Writer): Writer
  decode(bytes: Uint8Array): T
}

/** All messages share one writer, because growing a new buffer costs more than the encoding. */
const writer = AttachRequest.encode({ message: undefined })

const through =
  <T>(codec: Bytes<T>) =>
  (message: unknown): T =>
    codec.decode(codec.encode(message as T, writer).finish())
const asIs = (message: unknown): unknown => message
export const AS_IS: Codec = { request: asIs, response: asIs }
const CODECS = {
  attach: { request: through(AttachRequest), response: through(AttachResponse) },
  borrow: { request: through(BorrowRequest), response: through(BorrowResponse) },
  watchLeader: AS_IS,
}
const UNARY_CALLS = ['listServices', 'readStatus', 'explainServices', 'deleteService', 'signalInstance', 'askRouters']

export type StreamKind = keyof typeof CODECS
type Callback = (error: unknown, response?: unknown) => void

/** Creates a router's gRPC clients on the simulated network. @param onStream called for each stream that they open */
export function createSimClients(
  network: SimNetwork,
  process: SimProcess,
  onStream: (kind: StreamKind, stream: SimStream) => void = () => undefined,
): RpcClients {
  const close = (): void => undefined
  const open = (address: string, kind: StreamKind) => () => {
    const stream = network.connect(process, address, kind, CODECS[kind])
    onStream(kind, stream)
    return stream.clientEnd
  }
  const unary =
    (address: string, name: string) => (request: unknown, _metadata: unknown, _: unknown, done: Callback) => {
      const call = network.connect(process, address, name, AS_IS).clientEnd
      call.on('data', (response: unknown) => done(null, response))
      call.on('error', done)
      call.write(request)
      return call
    }
  const clients = {
    coordinator: (address: string) => ({
      close,
      attach: open(address, 'attach'),
      ...Object.fromEntries(UNARY_CALLS.map(name => [name, unary(address, name)])),
    }),
    router: (address: string) => ({ close, borrow: open(address, 'borrow') }),
    cluster: (address: string) => ({ close, watchLeader: open(address, 'watchLeader') }),
  }
  return clients as unknown as RpcClients
}

/** Answers one unary call with a gRPC handler. */
export function serveUnary(call: ServerEnd, handler: (call: { request: unknown }, done: Callback) => void): void {
  call.on('data', (request: unknown) =>
    handler({ request }, (error, response) => {
      if (error !== null) call.emit('error', error)
      else {
        call.write(response)
        call.end()
      }
    }),
  )
}
