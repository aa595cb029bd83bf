import type { Clock } from '@waiter/base'
import type { Descriptor } from '@waiter/services'

/** `moved`: the address leads to another version now. `revoked`: it leads nowhere, or is closed to the caller. */
export type AddressChange = 'moved' | 'revoked'

/** How long a response may go on after the change. It may be one that ends soon, and a moved tag's caller did no wrong. */
export const STREAM_GRACE_MS: Readonly<Record<AddressChange, number>> = { revoked: 3_000, moved: 60_000 }

/** A response that may never end by itself, to a request that names a version. */
export interface AddressedStream {
  readonly descriptor: Descriptor
  /** True for an upgraded connection, such as a WebSocket. */
  readonly isTunnel: boolean
  end(): void
}

export interface AddressedStreamsOptions extends Pick<Clock, 'schedule'> {
  readonly findChange: (descriptor: Descriptor) => AddressChange | undefined
}

interface Ending {
  readonly change: AddressChange
  readonly cancel: () => void
}

/**
 * Ends this router's streams and WebSockets when their address no longer leads their caller to their version. The leader
 * cannot do that, because other addresses may lead to the same service. The number of open requests bounds the size.
 */
export class AddressedStreams {
  readonly #options: AddressedStreamsOptions
  readonly #byToken = new Map<string, Map<AddressedStream, Ending | undefined>>()

  constructor(options: AddressedStreamsOptions) {
    this.#options = options
  }

  add(stream: AddressedStream): void {
    const streams = this.#byToken.getOrInsertComputed(
      tokenOf(stream),
      () => new Map<AddressedStream, Ending | undefined>(),
    )
    // The token may have changed while the request waited for its response.
    streams.set(stream, this.#plan(stream, this.#options.findChange(stream.descriptor)))
  }

  delete(stream: AddressedStream): void {
    const streams = this.#byToken.get(tokenOf(stream))
    streams?.get(stream)?.cancel()
    if (streams?.delete(stream) && streams.size === 0) this.#byToken.delete(tokenOf(stream))
  }

  tokenChanged(token: string): void {
    const streams = this.#byToken.get(token)
    if (streams === undefined) return
    // The streams of one caller share a descriptor.
    const changes = new Map<Descriptor, AddressChange | undefined>()
    for (const [stream, ending] of streams) {
      const { descriptor } = stream
      if (!changes.has(descriptor)) changes.set(descriptor, this.#options.findChange(descriptor))
      if (changes.get(descriptor) === ending?.change) continue
      ending?.cancel()
      streams.set(stream, this.#plan(stream, changes.get(descriptor)))
    }
  }

  #plan(stream: AddressedStream, change: AddressChange | undefined): Ending | undefined {
    if (change === undefined) return undefined
    const delayMs = change === 'revoked' && stream.isTunnel ? 0 : STREAM_GRACE_MS[change]
    return { change, cancel: this.#options.schedule(delayMs, () => stream.end()) }
  }
}

function tokenOf({ descriptor }: AddressedStream): string {
  return descriptor.discovery.records[0]!.token
}
