import { ClientShare, hashText, type RouteShare } from '@waiter/slots'

/** The limit on the clients of one route that take turns. Further ones count as a single client. */
export const ROUTE_CLIENTS_MAX = 4_096

/** A client with requests on one route. */
export class Client extends ClientShare {
  readonly id: string
  readonly #table: Map<string, Client>
  #key: number | undefined
  open = 0

  constructor(route: RouteShare, id: string, table: Map<string, Client>) {
    super(route)
    this.id = id
    this.#table = table
  }

  /** Only requests that compete with those of other routers need it, so it is computed late. */
  override get key(): number {
    this.#key ??= hashText(`${this.route.key} ${this.id}`)
    return this.#key
  }

  /** Counts the end of a request. The client is forgotten with its last one. */
  close(): void {
    this.open -= 1
    if (this.open === 0) this.#table.delete(this.id)
  }
}

/** The clients that have open requests on one route. */
export class ClientTable {
  readonly #route: RouteShare
  readonly #clients = new Map<string, Client>()

  constructor(route: RouteShare) {
    this.#route = route
  }

  /** Counts a request of a client. Call `close` on the result when it ends. */
  open(id: string): Client {
    let client = this.#clients.get(id)
    if (client === undefined) {
      if (this.#clients.size >= ROUTE_CLIENTS_MAX && id !== '') return this.open('')
      client = new Client(this.#route, id, this.#clients)
      this.#clients.set(id, client)
    }
    client.open += 1
    return client
  }
}
