import type { RequestError } from '@waiter/auth'
import type { Exchange, SocketEnds } from '@waiter/proxy'

/** Which accounts of this machine may manage a Waiter without logins. */
export interface ManagingAccounts {
  readonly uids: readonly number[]
  /** Returns the account at the client's end of a connection, or undefined if the kernel names none. */
  find(ends: SocketEnds): Promise<number | undefined>
}

/** Without logins, whoever manages Waiter runs commands under its account, so the machine's other accounts must not. */
export class AccountGate {
  readonly #accounts: ManagingAccounts
  /** Asking the kernel takes milliseconds, so a connection is judged once. */
  readonly #verdicts = new WeakMap<SocketEnds, Promise<RequestError | undefined>>()

  constructor(accounts: ManagingAccounts) {
    this.#accounts = accounts
  }

  /** Returns an error unless the request comes from an account that may manage Waiter. */
  refuse({ ends = {} }: Pick<Exchange, 'ends'>): Promise<RequestError | undefined> {
    return this.#verdicts.getOrInsertComputed(ends, () => this.#judge(ends))
  }

  async #judge(ends: SocketEnds): Promise<RequestError | undefined> {
    const uid = await this.#accounts.find(ends)
    if (uid !== undefined && this.#accounts.uids.includes(uid)) return undefined
    // The lookup may have failed only this time, as for lack of file descriptors.
    if (uid === undefined) this.#verdicts.delete(ends)
    // A client that has closed its socket has no account any more, but its request would still take effect.
    const sender = uid === undefined ? 'Linux names no account for this request' : `this request comes from uid ${uid}`
    return {
      status: 403,
      message: `Without logins, only root and the account that started Waiter may manage it, and ${sender}. Use that account, or have users log in (docs/operations/security.md). To let every account of this machine run commands, and the clients of its proxies too, add "allow-other-accounts: true" under authenticator-config.one-user`,
      errorClass: 'waiter.ServiceForbidden',
    }
  }
}
