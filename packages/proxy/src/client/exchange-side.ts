/** Callbacks from a connection to its current exchange. */
export interface ExchangeSide {
  /** Called at most once, when the client has disconnected. No other callback follows. */
  onGone(): void
  onDrain(): void
  /** Receives data of an upgraded connection. `bytes` is valid only during the call. */
  onTunnelBytes(bytes: Buffer): void
  onTunnelEnd(): void
  onTunnelDrain(): void
}
