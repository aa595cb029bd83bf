/** The limit on cached clients. It exceeds the number of control nodes, and keeps old addresses from piling up. */
const CLIENTS_MAX = 16

/** Keeps one client for each control node. Beyond the limit, the oldest client is closed. */
export class ClientPool<Client extends { close(): void }> {
  readonly #clients = new Map<string, Client>()
  readonly #create: (address: string) => Client
  readonly #clientsMax: number

  constructor(create: (address: string) => Client, clientsMax: number = CLIENTS_MAX) {
    this.#clientsMax = clientsMax
    this.#create = create
  }

  get(address: string): Client {
    const known = this.#clients.get(address)
    if (known !== undefined) return known
    const client = this.#create(address)
    this.#clients.set(address, client)
    const [oldest] = this.#clients.keys()
    if (this.#clients.size > this.#clientsMax && oldest !== undefined) {
      this.#clients.get(oldest)?.close()
      this.#clients.delete(oldest)
    }
    return client
  }

  close(): void {
    for (const client of this.#clients.values()) client.close()
    this.#clients.clear()
  }
}
