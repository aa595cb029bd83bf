/** Describes a connection that a listener has accepted and hands to the engine. */
export interface AdoptedClient {
  /**
   * The protocol that ALPN selected. With `plain`, the first bytes decide between HTTP/1.1 and HTTP/2 with prior
   * knowledge.
   */
  readonly protocol: 'plain' | 'http/1.1' | 'h2'
  /**
   * Whether the socket is a paused plain TCP socket that may read into the engine's shared buffer. For other sockets
   * the engine listens to `'data'`.
   */
  readonly readsStatically: boolean
}
