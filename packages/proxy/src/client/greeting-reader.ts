import type { Greet, Greeting } from '../contract/greeting.ts'
import type { ClientSocket } from '../sockets/client-socket.ts'
import type { InputBuffer } from '../sockets/input-buffer.ts'

const LINE_BYTES_MAX = 4_096
const FIRST_LINE = 'waiter-link'
const MALFORMED = 'The request line is malformed'

/** Returns true if the input of a connection that has had no request yet begins with a line of a greeting. */
export function isGreeting({ bytes, start }: InputBuffer, socket: ClientSocket): boolean {
  return bytes[start] === 0 && socket.proof === undefined && !socket.isSecure
}

/** Holds the server's side of one `Greeting`, and leaves its result on the socket. */
export class GreetingReader {
  readonly #greet: Greet
  readonly #socket: ClientSocket
  readonly #refuse: (status: number, message: string) => void
  #greeting: Greeting | undefined

  constructor(greet: Greet, socket: ClientSocket, refuse: (status: number, message: string) => void) {
    this.#greet = greet
    this.#socket = socket
    this.#refuse = refuse
  }

  /** Handles the next line. Returns false if that is incomplete. */
  read(input: InputBuffer): boolean {
    const { bytes, start } = input
    const length = bytes.subarray(start, Math.min(input.end, start + LINE_BYTES_MAX)).indexOf('\n')
    if (length < 0) {
      if (input.length >= LINE_BYTES_MAX) this.#refuse(400, MALFORMED)
      return false
    }
    const line = bytes.toString('latin1', start + 1, start + length)
    input.consumeTo(start + length + 1)
    if (this.#greeting !== undefined) this.#verify(this.#greeting, line)
    else if (line === FIRST_LINE) this.#challenge()
    // Any other line is a damaged request, whose client expects an HTTP response.
    else this.#refuse(400, MALFORMED)
    return true
  }

  #verify(greeting: Greeting, answer: string): void {
    const verdict = greeting.verify(answer)
    if (typeof verdict === 'string') this.#refuse(403, verdict)
    else {
      this.#socket.proof = verdict.proof
      this.#socket.writeText(`\0${verdict.reply}\n`)
    }
  }

  #challenge(): void {
    this.#greeting = this.#greet(this.#socket.localPort)
    if (this.#greeting === undefined) this.#refuse(403, 'This port takes no greeting')
    else this.#socket.writeText(`\0${this.#greeting.challenge}\n`)
  }
}
