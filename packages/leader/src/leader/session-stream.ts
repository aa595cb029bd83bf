import type { AttachResponse } from '@waiter/protocol/messages'
import type { SessionStream } from '../state/router-session.ts'

interface Call {
  write(response: AttachResponse, onSent: () => void): unknown
  end(): unknown
}

/**
 * gRPC sends one message per turn of the event loop, and would queue sixteen. This stream is full with one, so that the
 * session merges its further changes into the next message.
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
