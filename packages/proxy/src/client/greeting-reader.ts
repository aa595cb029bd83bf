import type { Greet, Greeting } from '../contract/greeting.ts'
import type { ClientSocket } from '../sockets/client-socket.ts'
import type { InputBuffer } from '../sockets/input-buffer.ts'

const LINE_BYTES_MAX = 4_096
const FIRST_LINE = 'waiter-link'

/** Returns true if the input of a connection that has had no request yet begins with a line of a greeting. */
export function isGreeting({ bytes, start }: InputBuffer, socket: ClientSocket): boolean {
  return bytes[start] === 0 && socket.proof === undefined && !socket.isSecure
}

/** Holds the server's side of one `Greeting`, and leaves its result on the socket. */
export class GreetingReader {
  readonly #greet: Greet
  readonly #socket: ClientSocket
  readonly #refuse: (message: string) => void
  #greeting: Greeting | undefined

  constructor(greet: Greet, socket: ClientSocket, refuse: (message: string) => void) {
    this.#greet = greet
    this.#socket = socket
    this.#refuse = refuse
  }

  /** Handles the next line. Returns false if that is incomplete. */
  read(input: InputBuffer): boolean {
    const { bytes, start } = input
    const length = bytes.subarray(start, Math.min(input.end, start + LINE_BYTES_MAX)).indexOf('\n')
    if (length < 0) {
      if (input.length >= LINE_BYTES_MAX) this.#refuse('The greeting is too long')
      return false
    }
    const line = bytes.toString('latin1', start + 1, start + length)
    // Any other line is a damaged request, whose client expects an HTTP response.
    const verdict = this.#greeting?.verify(line) ?? (line === FIRST_LINE ? undefined : 'The request line is malformed')
    input.consumeTo(start + length + 1)
    if (verdict === undefined) this.#challenge()
    else if (typeof verdict === 'string') this.#refuse(verdict)
    else this.#socket.proof = verdict
    return true
  }

  #challenge(): void {
    this.#greeting = this.#greet(this.#socket.localPort)
    if (this.#greeting === undefined) this.#refuse('This port takes no greeting')
    else this.#socket.writeText(`\0${this.#greeting.challenge}\n`)
  }
}
