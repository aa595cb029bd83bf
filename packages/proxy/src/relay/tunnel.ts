import type { EngineContext } from '../engine/engine-context.ts'
import { type WebSocketEnd, WebSocketWatch } from '../websocket/web-socket-watch.ts'
import type { RelayClient, RelayUpstream } from './sides.ts'

/** The minimum interval between two `onTunnelTraffic` calls while data flows through a tunnel. */
const TRAFFIC_MS = 1_000

/** The reason why a tunnel ended. */
export type TunnelEnd = 'client' | 'upstream' | WebSocketEnd

/** The two sides of a tunnel, its limits and its callbacks. */
export interface TunnelOptions {
  readonly client: Pick<RelayClient, 'pendingBytes' | 'holdBody' | 'writeTunnel' | 'endTunnel'>
  readonly upstream: Pick<RelayUpstream, 'pendingBytes' | 'pause' | 'arm' | 'writeTunnel' | 'endTunnel'>
  readonly context: EngineContext
  readonly idleTimeoutMs: number
  /** The maximum of unsent bytes for one side. Above it, reading from the other side is paused. */
  readonly bufferBytesMax: number
  /** The protocol that the upgrade negotiated. */
  readonly protocol: string
  readonly onTraffic: () => void
  /** @param isClean whether both directions ended normally */
  readonly onEnd: (end: TunnelEnd, isClean: boolean) => void
}

/**
 * Relays an upgraded connection unchanged in both directions, with back-pressure, half-close and one shared idle
 * timeout. It tracks the frames of a WebSocket, so that it can insert a close frame.
 */
export class Tunnel {
  readonly #options: TunnelOptions
  readonly #watch: WebSocketWatch | null
  #firstEnd: TunnelEnd | null = null
  #isOver = false
  #notifiedTick = Number.NEGATIVE_INFINITY

  constructor(options: TunnelOptions) {
    this.#options = options
    const { client, upstream, context, protocol } = options
    this.#watch =
      protocol.toLowerCase() === 'websocket'
        ? new WebSocketWatch({
            writeToClient: (bytes, start, end) => client.writeTunnel(bytes, start, end),
            writeToBackend: (bytes, start, end) => upstream.writeTunnel(bytes, start, end),
            wheel: context.wheel,
            ageMsMax: context.limits.webSocketAgeMsMax,
            onExpired: () => this.close('age'),
          })
        : null
    this.#armIdle()
  }

  /** Ends a WebSocket with a close frame. Other protocols cannot be closed gracefully, so only a timeout ends them. */
  close(end: WebSocketEnd): void {
    if (this.#isOver || this.#watch === null || this.#watch.closing !== null) return
    this.#firstEnd ??= end
    this.#watch.close(end)
    if (!this.#isOver) this.#options.upstream.arm(this.#options.context.limits.webSocketCloseTimeoutMs)
  }

  passToBackend(bytes: Buffer, start: number, end: number): void {
    const { client, upstream, bufferBytesMax } = this.#options
    if (this.#isOver) return
    if (this.#watch === null) upstream.writeTunnel(bytes, start, end)
    else this.#watch.passToBackend(bytes, start, end)
    if (this.#isOver) return
    if (upstream.pendingBytes > bufferBytesMax) client.holdBody()
    this.#noteTraffic()
    this.#armIdle()
  }

  passToClient(bytes: Buffer, start: number, end: number): void {
    const { client, upstream, bufferBytesMax } = this.#options
    if (this.#isOver) return
    if (this.#watch === null) client.writeTunnel(bytes, start, end)
    else this.#watch.passToClient(bytes, start, end)
    if (this.#isOver) return
    if (client.pendingBytes > bufferBytesMax) upstream.pause()
    this.#noteTraffic()
    this.#armIdle()
  }

  /** Forwards a half-close to the other side. The tunnel ends when both directions are closed. */
  halfClose(from: 'client' | 'upstream'): void {
    if (this.#isOver) return
    const isSecond = this.#firstEnd !== null && this.#firstEnd !== from
    this.#firstEnd ??= from
    // Send any pending close frame now, because it cannot be sent after the stream has ended.
    if (isSecond) this.#watch?.finish()
    if (from === 'client') this.#options.upstream.endTunnel()
    else this.#options.client.endTunnel()
    if (isSecond) this.finish(from, true)
    else this.#armIdle()
  }

  onTimeout(): void {
    const isClosing = this.#watch !== null && this.#watch.closing !== null
    if (this.#watch === null || isClosing || this.#firstEnd !== null) this.finish('idle')
    else this.close('idle')
  }

  /** Ends the tunnel. `end` is reported as the cause, unless an earlier cause had already begun to close the tunnel. */
  finish(end: TunnelEnd, isClean = false): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#watch?.finish()
    this.#options.onEnd(this.#firstEnd ?? end, isClean)
  }

  #noteTraffic(): void {
    const { wheel } = this.#options.context
    if (wheel.msSince(this.#notifiedTick) < TRAFFIC_MS) return
    this.#notifiedTick = wheel.currentTick
    this.#options.onTraffic()
  }

  /** Restarts the idle timeout, unless the close timeout is already running. */
  #armIdle(): void {
    if (this.#watch === null || this.#watch.closing === null) this.#options.upstream.arm(this.#options.idleTimeoutMs)
  }
}
