import type { AttachResponse } from '@waiter/protocol/messages'
import type { SessionStream } from '../state/router-session.ts'

interface Call {
  write(response: AttachResponse, onSent: () => void): unknown
  end(): unknown
}

/**
 * Wraps a gRPC stream so that it signals backpressure after one unsent message instead of sixteen. gRPC sends only one
 * message per event loop iteration, so the session should merge further changes into the next message.
 */
export function toSessionStream(call: Call): SessionStream {
  let unsent = 0
  let onDrain: (() => void) | undefined
  const onSent = (): void => {
    unsent -= 1
    if (unsent > 0) return
    const callback = onDrain
    onDrain = undefined
    callback?.()
  }
  return {
    write: response => {
      unsent += 1
      call.write(response, onSent)
      return unsent === 0
    },
    onDrain: callback => {
      onDrain = callback
    },
    end: () => void call.end(),
  }
}
