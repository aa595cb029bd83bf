/**
 * Lets a client prove who it is once for a whole connection, before it begins with HTTP/1.1 or HTTP/2. The client sends the
 * line `waiter-link`, reads the challenge, sends its answer, and reads the reply. Both of its lines begin with a zero byte, so that no proxy which
 * shares its connections among clients can be made to send them.
 */
export interface Greeting {
  /** One line, without its end. */
  readonly challenge: string
  /** Returns the `Exchange.proof` of the connection's requests and a line for the client, or the message with which it is refused. */
  verify(answer: string): { readonly proof: object; readonly reply: string } | string
}

/** Returns undefined if clients of this port may not greet. */
export type Greet = (localPort: number) => Greeting | undefined
