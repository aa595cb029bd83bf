import { addAbortSignal } from 'node:stream'
import { Http2SubchannelConnector } from '@grpc/grpc-js/build/src/transport.js'
import { pingOnBeat } from './keepalive-beat.ts'

/** Channel options, in milliseconds: the timeouts for the TCP connection and for the HTTP/2 handshake. */
export const ACCEPT_MS_MAX = 'waiter.accept_ms_max'
export const HANDSHAKE_MS_MAX = 'waiter.handshake_ms_max'

type Connect = Http2SubchannelConnector['connect']

/**
 * Adds a connect timeout to grpc-js, which lacks the one in gRPC's specification (grpc/grpc-node#2785). Without it, one
 * unresponsive peer would block all clients of its address forever. The library has no option for this and no way to
 * replace its connector, so the connector's method is wrapped.
 */
function limitTime(connect: Connect): Connect {
  return async function (this: Http2SubchannelConnector, address, secureConnector, options) {
    const { promise: tooLate, reject } = Promise.withResolvers<never>()
    const ending = new AbortController()
    let timer: NodeJS.Timeout | undefined
    const limit = (limitMs: number | undefined): void => {
      clearTimeout(timer)
      timer = undefined
      if (limitMs === undefined) return
      const end = (): void => {
        ending.abort()
        reject(new Error(`no answer within ${limitMs} ms`))
      }
      // Defer the timeout with `setImmediate`, so that network events that arrived while this process was busy are
      // handled first.
      const own = setTimeout(() => setImmediate(() => own === timer && end()), limitMs)
      timer = own
    }
    // grpc-js passes this object to `net.connect` unchanged. The signal closes the socket at any stage of connecting.
    const limited = { ...address, signal: ending.signal }
    const watched: typeof secureConnector = {
      waitForReady: () => secureConnector.waitForReady(),
      getCallCredentials: () => secureConnector.getCallCredentials(),
      destroy: () => secureConnector.destroy(),
      connect: async socket => {
        limit(options[HANDSHAKE_MS_MAX])
        const secured = await secureConnector.connect(socket)
        if (secured.socket !== socket) addAbortSignal(ending.signal, secured.socket.on('error', reject))
        return secured
      },
    }
    limit(options[ACCEPT_MS_MAX])
    try {
      const transport = await Promise.race([connect.call(this, limited, watched, options), tooLate])
      pingOnBeat(transport)
      return transport
    } finally {
      limit(undefined)
    }
  }
}

Http2SubchannelConnector.prototype.connect = limitTime(Http2SubchannelConnector.prototype.connect)
