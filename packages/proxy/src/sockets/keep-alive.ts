import type { Server } from 'node:net'

interface ListeningHandle {
  /** Returns 0, or a negative system error. */
  setKeepAlive?(isEnabled: boolean, idleSecs: number): number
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
  if (process.platform === 'linux' && handle?.setKeepAlive?.(true, idleSecs) === 0) return
  server.prependListener('connection', socket => socket.setKeepAlive(true, idleSecs * 1_000))
}
