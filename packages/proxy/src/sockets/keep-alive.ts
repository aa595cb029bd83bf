import type { Server } from 'node:net'

/**
 * The interval between TCP keep-alive probes. The eight probes span 35 s, so a silent client survives a network gap of
 * 30 s, and is disconnected 40 s after the first probe. Node's default of ten probes, one second apart, would
 * disconnect it after a gap of 10 s.
 */
const PROBE_INTERVAL_SECS = 5
const PROBES_MAX = 8

interface ListeningHandle {
  /** Returns 0, or a negative system error. */
  setKeepAlive?(isEnabled: boolean, idleSecs: number, intervalSecs: number, count: number): number
}

/**
 * Enables TCP keep-alive on all connections of a listening server.
 *
 * On Linux an accepted socket inherits these options from the listening one, so a connection costs no system call.
 * Elsewhere they are set on each connection, which takes four.
 */
export function enableKeepAlive(server: Server, idleMs: number): void {
  const idleSecs = Math.max(1, Math.round(idleMs / 1_000))
  const handle = (server as unknown as { readonly _handle: ListeningHandle | null })._handle
  const isInherited =
    process.platform === 'linux' && handle?.setKeepAlive?.(true, idleSecs, PROBE_INTERVAL_SECS, PROBES_MAX) === 0
  if (isInherited) return
  server.prependListener('connection', socket =>
    socket.setKeepAlive(true, idleSecs * 1_000, PROBE_INTERVAL_SECS * 1_000, PROBES_MAX),
  )
}
