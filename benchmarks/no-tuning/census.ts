import type { Socket } from 'node:net'
import { type Listener, LOOPBACK, listen } from './listen.ts'

/** The times of one instance. */
export interface Life {
  readonly startedAt: number
  /** The IP address from which it reached the census. */
  readonly host?: string | undefined
  readyAt?: number
  endedAt?: number
}

/**
 * Counts instances without asking Waiter. An instance's command first opens a connection to the census, which lasts as
 * long as its processes do. The application writes to it when it is ready.
 */
export interface Census extends Listener {
  readonly lives: readonly Life[]
  countRunning(): number
  /** Tells the oldest instance that is ready to fail or to hang from now on. */
  sicken(kind: string): void
}

/** @param now returns the time in seconds */
export async function startCensus(now: () => number, host = LOOPBACK): Promise<Census> {
  const lives: Life[] = []
  const running = new Map<Socket, Life>()
  const count = (socket: Socket): void => {
    const life: Life = { startedAt: now(), host: socket.remoteAddress }
    lives.push(life)
    running.set(socket, life)
    socket.on('data', () => {
      life.readyAt ??= now()
    })
    socket.on('close', () => {
      life.endedAt = now()
      running.delete(socket)
    })
  }
  return {
    ...(await listen(count, { host })),
    lives,
    countRunning: () => running.size,
    sicken: kind => void [...running].find(([, life]) => life.readyAt !== undefined)?.[0].write(kind),
  }
}
