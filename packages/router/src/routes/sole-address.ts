import { isIP } from 'node:net'

/** Fewer requests, or those of a shorter time, may come from the first of many clients. */
const LEAST = { requests: 20, ms: 5_000 }

/** Notices that all requests come from one address, as they do through a proxy that `trusted-proxies` does not list. */
export class SoleAddress {
  /** Undefined before the first request, and null once one has come from another address or from a user. */
  #address: string | null | undefined
  #requests = 0
  #firstMs = 0
  isFound = false

  note(clientId: string, nowMs: number): void {
    if (this.#address === undefined) {
      this.#address = isIP(clientId) === 0 ? null : clientId
      this.#firstMs = nowMs
    }
    if (clientId === this.#address) this.#requests += 1
    else this.#address = null
    this.isFound = this.#address !== null && this.#requests >= LEAST.requests && nowMs >= this.#firstMs + LEAST.ms
  }
}
