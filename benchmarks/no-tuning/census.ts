import type { Socket } from 'node:net'
import { type Listener, listen } from './listen.ts'

/** The times of one instance. */
export interface Life {
  readonly startedAt: number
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
export async function startCensus(now: () => number): Promise<Census> {
  const lives: Life[] = []
  const running = new Map<Socket, Life>()
  const listener = await listen(socket => {
    const life: Life = { startedAt: now() }
    lives.push(life)
    running.set(socket, life)
    socket.on('data', () => {
      life.readyAt ??= now()
    })
    socket.on('close', () => {
      life.endedAt = now()
      running.delete(socket)
    })
  })
  return {
    ...listener,
    lives,
    countRunning: () => running.size,
    sicken: kind => void [...running].find(([, life]) => life.readyAt !== undefined)?.[0].write(kind),
  }
}
