import { setTimeout as delay } from 'node:timers/promises'
import type { Answer, Connect, Connection } from './session-clients.ts'

const ROUND_PAUSE_MS = 2_000

export interface Session {
  readonly connection: Connection
  last: Answer
  /** The call that is running, if any. */
  calling?: Promise<void> | undefined
}

/** The sessions of one token. They keep calling, and every failure, change of instance or lost count is an error. */
export class Crowd {
  readonly sessions = new Set<Session>()
  readonly errors: string[] = []
  opened = 0
  calls = 0
  readonly #connect: () => Promise<Connection>
  readonly #background: Promise<void>
  readonly #group: number
  #isStopped = false

  /** @param group how many sessions open, call or close at once */
  constructor(connect: Connect, token: string, ports: readonly number[], group: number) {
    this.#group = group
    let turn = 0
    const nextPort = (): number => ports[turn++ % ports.length]!
    this.#connect = () => connect({ token, nextPort, onError: this.#note })
    this.#background = this.#keepCalling()
  }

  /** The ports of the instances that have sessions. */
  get instances(): ReadonlySet<number> {
    return new Set([...this.sessions].map(({ last }) => last.port))
  }

  /** Opens sessions until there are `count`, and returns the new ones. */
  async fill(count: number): Promise<readonly Session[]> {
    const added: Session[] = []
    await this.#inGroups(Array.from({ length: count - this.sessions.size }), async () => {
      const connection = await this.#connect()
      const session = { connection, last: await connection.call() }
      this.opened += 1
      this.sessions.add(session)
      added.push(session)
    })
    return added
  }

  async close(isChosen: (session: Session, index: number) => boolean): Promise<void> {
    await this.#inGroups([...this.sessions].filter(isChosen), async session => {
      this.sessions.delete(session)
      await session.calling
      await session.connection.close()
    })
  }

  /** Lets every session call once. */
  async callAll(): Promise<void> {
    await this.#inGroups([...this.sessions], async session => {
      if (!this.sessions.has(session)) return
      session.calling ??= this.#call(session).finally(() => (session.calling = undefined))
      await session.calling
    })
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.errors.length = 0
    await this.close(() => true)
    await this.#background
  }

  async #call(session: Session): Promise<void> {
    const expected = JSON.stringify({ ...session.last, count: session.last.count + 1 })
    session.last = await session.connection.call()
    this.calls += 1
    if (JSON.stringify(session.last) !== expected) this.#note(`${JSON.stringify(session.last)} instead of ${expected}`)
  }

  async #keepCalling(): Promise<void> {
    while (!this.#isStopped) {
      await this.callAll()
      await delay(ROUND_PAUSE_MS)
    }
  }

  async #inGroups<Item>(items: readonly Item[], work: (item: Item) => Promise<void>): Promise<void> {
    for (let at = 0; at < items.length && this.errors.length === 0; at += this.#group)
      await Promise.all(items.slice(at, at + this.#group).map(item => work(item).catch(this.#note)))
  }

  readonly #note = (error: unknown): void => {
    if (this.errors.length < 20) this.errors.push(String(error))
  }
}
