/** Describes a connection that a listener has accepted and hands to the engine. */
export interface AdoptedClient {
  /**
   * The protocol that ALPN selected. With `plain`, the first bytes decide between HTTP/1.1 and HTTP/2 with prior
   * knowledge.
   */
  readonly protocol: 'plain' | 'http/1.1' | 'h2'
  /**
   * Whether the socket is a paused plain TCP socket that may read straight into the one buffer that all sockets share.
   * Other sockets deliver their input through Node's `'data'` events, which allocate a buffer per read.
   */
  readonly readsStatically: boolean
}
