import { useState } from 'preact/hooks'
import type { Parts, Session } from '../../messages.ts'
import { callApi, describeFailure, pause, Refusal, useLoop } from './requests.ts'

/** The router sends a message every few seconds, so a connection that is idle for this long is treated as broken. */
const SILENCE_MS_MAX = 20_000
/**
 * The delay before the page reopens an event stream that has ended. A router that shuts down ends all its streams at
 * once, so browsers should not reconnect immediately.
 */
const RECONNECT_MS = 500

export type Connection = 'connecting' | 'live' | 'lost'

export interface PageProps {
  readonly parts: Parts
  /**
   * The URL query for which the current `parts` were received. After the user navigates, it keeps the old query until
   * the next message arrives.
   */
  readonly source: string
  readonly query: URLSearchParams
  readonly session: Session
}

interface Stream extends Pick<PageProps, 'parts' | 'source'> {
  readonly page: string
  readonly connection: Connection
  readonly trouble?: string
}

const NOTHING: Stream = { page: '', parts: {}, source: '', connection: 'connecting' }

/**
 * Subscribes to updates of the dashboard view that `query` selects. If the query changes within the same `page`, as in
 * a search, the old data stays visible until new data arrives.
 */
export function useStream(query: string, page: string): Stream {
  const [stream, setStream] = useState(NOTHING)
  const ofPage = (known: Stream): Stream => (known.page === page ? known : { ...NOTHING, page })
  useLoop(query, () => ({
    step: async signal => {
      for await (const parts of readEvents(`/dashboard/stream?watch=true&${query}`, signal))
        setStream(old => ({ page, parts: { ...ofPage(old).parts, ...parts }, source: query, connection: 'live' }))
      await pause(RECONNECT_MS)
    },
    onFailure: error => {
      const change =
        error instanceof Refusal && error.status === 401
          ? { parts: {}, trouble: 'Your login has ended. Reload the page to log in again.' }
          : { trouble: `${describeFailure(error)} The page shows the last known state.` }
      setStream(old => ({ ...ofPage(old), ...change, connection: 'lost' }))
    },
  }))
  return ofPage(stream)
}

/**
 * Reads server-sent events. Unlike `EventSource`, it reports why a stream was refused, and detects an idle connection.
 */
async function* readEvents(path: string, signal: AbortSignal): AsyncGenerator<Parts> {
  const reading = new AbortController()
  const abort = (): void => reading.abort()
  signal.addEventListener('abort', abort, { signal: reading.signal })
  let timer = setTimeout(abort, SILENCE_MS_MAX)
  try {
    const { body } = await callApi(path, { signal: reading.signal })
    const reader = body?.pipeThrough(new TextDecoderStream()).getReader()
    let rest = ''
    for (let piece = await reader?.read(); piece?.done === false; piece = await reader?.read()) {
      clearTimeout(timer)
      timer = setTimeout(abort, SILENCE_MS_MAX)
      const events = (rest + piece.value).split('\n\n')
      rest = events.pop() ?? ''
      for (const event of events) yield JSON.parse(event.slice('data:'.length))
    }
  } finally {
    clearTimeout(timer)
    abort()
  }
}
