/** How a router or control process talks to its launcher: by IPC, or directly if both are one process. */
import { EventEmitter } from 'node:events'
import { pathToFileURL } from 'node:url'
import type { FromChild, ToChild } from './messages.ts'

/** The child's end of the channel. */
export interface Channel {
  onMessage(listener: (message: ToChild) => void): void
  send(message: FromChild): void
  /** Ends the child after an orderly stop. */
  end(): void
}

/** The launcher's end of the channel. It emits `message`, `error` and `exit`, as a `ChildProcess` does. */
export interface ChildHandle extends EventEmitter {
  readonly pid?: number | undefined
  readonly connected: boolean
  readonly exitCode: number | null
  readonly signalCode: NodeJS.Signals | null
  send(message: ToChild): unknown
  kill(signal: 'SIGKILL'): unknown
}

const IPC: Channel = {
  onMessage: listener => process.on('message', listener),
  send: message => process.send?.(message, () => undefined), // a failed send is followed by 'disconnect'
  end: () => process.exit(0),
}

let inner: Channel | undefined

/** Returns the channel to the launcher. */
export function openChannel(): Channel {
  return inner ?? IPC
}

/** Runs the program of a child in the launcher's own process. It can do so once, and a crash ends both. */
export class InnerChild extends EventEmitter implements ChildHandle {
  readonly pid: number = process.pid
  readonly signalCode = null
  exitCode: number | null = null
  readonly #listener = Promise.withResolvers<(message: ToChild) => void>()

  constructor(entry: string) {
    super()
    if (inner !== undefined) throw new Error('A process can run only one child in itself.')
    inner = {
      onMessage: this.#listener.resolve,
      send: message => queueMicrotask(() => this.emit('message', copy(message))),
      end: () => this.#end(),
    }
    import(pathToFileURL(entry).href).catch(error => this.emit('error', error))
  }

  get connected(): boolean {
    return this.exitCode === null
  }

  send(message: ToChild): void {
    const sent = copy(message)
    void this.#listener.promise.then(listener => listener(sent))
  }

  /** The launcher kills a child only when it is about to exit itself, so it is enough to stop waiting. */
  kill(): void {
    this.#end()
  }

  #end(): void {
    if (this.exitCode !== null) return
    this.exitCode = 0
    this.emit('exit', 0, null)
  }
}

/** Both ends get what IPC would deliver, and share no objects. */
function copy<Message>(message: Message): Message {
  return JSON.parse(JSON.stringify(message))
}
