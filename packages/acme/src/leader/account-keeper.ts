import { hash } from 'node:crypto'
import { STORE_PREFIXES } from '@waiter/services'
import { type Account, OrderError } from '../client/authority.ts'
import { createKey } from '../client/x509.ts'
import type { AccountRecord } from '../decide/records.ts'
import type { KeeperOptions } from './keeper-options.ts'
import { StoredRecord } from './stored-record.ts'

/** Keeps the cluster's one account with the authority. The first order creates it. */
export class AccountKeeper {
  readonly #options: KeeperOptions
  #opening: Promise<Account> | undefined
  /** The URL of an account that the authority has refused. It is set until the next registration ends. */
  #lostUrl: string | undefined

  constructor(options: KeeperOptions) {
    this.#options = options
  }

  /** Returns the account. Orders that run at the same time share one registration. */
  open(): Promise<Account> {
    this.#opening ??= this.#open().catch(error => {
      this.#opening = undefined
      throw error
    })
    return this.#opening
  }

  /** Makes the next order register the key again, or a new key if the authority has deactivated the account. */
  forget({ url }: Account): void {
    if (this.#lostUrl === url) return
    this.#lostUrl = url
    this.#opening = undefined
  }

  /** Encrypts the account's key with the newest cluster secret. */
  async reseal(): Promise<void> {
    const record = await this.#read()
    const sealedKey = this.#options.sealer.renew(record.value.sealedKey, record.key)
    if (sealedKey !== record.value.sealedKey) await record.change({ sealedKey })
  }

  async #open(): Promise<Account> {
    const { sealer, log } = this.#options
    const record = await this.#read()
    let key = sealer.open(record.value.sealedKey, record.key)
    if (key === undefined) {
      // Store the key first. The authority finds an account by its key, so a crash cannot lead to a second one.
      key = createKey()
      await record.change({ sealedKey: sealer.seal(key, record.key), url: undefined })
    }
    const known = record.value.url
    if (known !== undefined && known !== this.#lostUrl) return { url: known, key }
    try {
      const account = await this.#register(key).catch(error => {
        if (known === undefined || !(error instanceof OrderError && error.consequence === 'check-account')) throw error
        // The old key stays stored until the new one has an account, because the refusal may have another cause.
        return this.#register(createKey())
      })
      await record.change({ url: account.url, sealedKey: sealer.seal(account.key, record.key) })
      if (account.url !== known) log.info({ account: account.url }, 'registered an ACME account')
      return account
    } finally {
      this.#lostUrl = undefined
    }
  }

  async #register(key: string): Promise<Account> {
    return { url: await this.#options.authority.register(key), key }
  }

  #read(): Promise<StoredRecord<AccountRecord>> {
    const key = STORE_PREFIXES.acmeAccounts + hash('sha256', this.#options.directory)
    return StoredRecord.read(this.#options, key, text => JSON.parse(text ?? '{"sealedKey":""}') as AccountRecord)
  }
}
