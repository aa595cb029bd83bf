import type { Parts } from '../messages.ts'

/** The HTTP response through which one open dashboard page receives its updates. */
export interface Output {
  /** Writes to the response. Returns false if its buffer is full; the next write must then wait for `onDrain`. */
  write(piece: Uint8Array): boolean
  end(): void
  onDrain: (() => void) | null
  onClosed: (() => void) | null
}

interface Viewer {
  readonly user: string
  messagesLeft: number
  isBlocked: boolean
  /**
   * True if this browser has received every update so far, so that it needs only the changes instead of the whole view.
   */
  isCurrent: boolean
}

/**
 * Sends one view to all its viewers as server-sent events. Each message is rendered once. Nothing is queued for a slow
 * viewer: it misses messages, and gets the whole view when it reads again.
 */
export class Channel {
  readonly #viewers = new Map<Output, Viewer>()
  /** Holds each part of the view, rendered as `"name":value`. */
  readonly #fields = new Map<string, string>()

  get size(): number {
    return this.#viewers.size
  }

  /** Lists the user of each viewer. */
  listUsers(): readonly string[] {
    return Array.from(this.#viewers.values(), ({ user }) => user)
  }

  /** @param messages the number of messages after which the response ends */
  add(user: string, output: Output, messages: number): void {
    const viewer = { user, messagesLeft: messages, isBlocked: false, isCurrent: false }
    this.#viewers.set(output, viewer)
    output.onClosed = () => this.#viewers.delete(output)
    output.onDrain = () => {
      viewer.isBlocked = false
    }
    if (this.#fields.size > 0) this.#send(output, viewer)
  }

  publish(parts: Parts): void {
    const changed: string[] = []
    for (const [name, value] of Object.entries(parts)) {
      const field = `"${name}":${JSON.stringify(value ?? null)}`
      if (field !== this.#fields.get(name)) changed.push(field)
      this.#fields.set(name, field)
    }
    const change = toEvent(changed)
    for (const [output, viewer] of this.#viewers) this.#send(output, viewer, viewer.isCurrent ? change : undefined)
  }

  end(): void {
    for (const output of this.#viewers.keys()) output.end()
    this.#viewers.clear()
  }

  #send(output: Output, viewer: Viewer, change?: Uint8Array): void {
    viewer.isCurrent = !viewer.isBlocked
    if (!viewer.isBlocked) viewer.isBlocked = !output.write(change ?? toEvent([...this.#fields.values()]))
    if (--viewer.messagesLeft > 0) return
    this.#viewers.delete(output)
    output.end()
  }
}

function toEvent(fields: readonly string[]): Uint8Array {
  return Buffer.from(`data: {${fields.join(',')}}\n\n`)
}
