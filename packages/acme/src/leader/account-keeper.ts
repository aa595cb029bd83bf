import { hash } from 'node:crypto'
import { sleep } from '@waiter/base'
import { STORE_PREFIXES } from '@waiter/services'
import { type Account, OrderError } from '../client/authority.ts'
import { createKey } from '../client/x509.ts'
import type { AccountRecord, CertificateRecord } from '../decide/records.ts'
import { addAccountOrder } from '../decide/schedule.ts'
import type { KeeperOptions } from './keeper-options.ts'
import { openRecords, type StoredRecord } from './stored-record.ts'

/** How often the leader compares the account's contact address with the configured one. */
const EMAIL_CHECK_MS = 3_600_000
const LIMIT_REACHED =
  'Waiter has made many orders in the last three hours, and waits to stay within the limit of its account.'

/** Keeps the cluster's one account with the authority. The first order creates it. */
export class AccountKeeper {
  readonly #options: KeeperOptions
  readonly #read: () => Promise<StoredRecord<AccountRecord>>
  #opening: Promise<Account> | undefined
  /** The URL of an account that the authority has refused. It is set until the next registration ends. */
  #lostUrl: string | undefined
  /** Resolves when the last use of the record has ended. Each running order adds at most one use. */
  #turn: Promise<unknown> = Promise.resolve()

  constructor(options: KeeperOptions) {
    this.#options = options
    const parse = (text: string | undefined) => JSON.parse(text ?? '{"sealedKey":""}') as AccountRecord
    const read = openRecords(options, STORE_PREFIXES.acmeAccounts, parse)
    this.#read = () => read(hash('sha256', options.directory))
  }

  /** Returns the account. Orders that run at the same time share one registration. */
  open(): Promise<Account> {
    this.#opening ??= this.#withRecord(record => this.#open(record)).catch(error => {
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
  reseal(): Promise<void> {
    return this.#withRecord(async record => {
      const sealedKey = this.#options.sealer.renew(record.value.sealedKey, record.key)
      if (sealedKey !== record.value.sealedKey) await record.change({ sealedKey })
    })
  }

  /** Counts an order before it is made. @throws OrderError if the account has no order left for this name */
  countOrder(certificate: CertificateRecord): Promise<void> {
    return this.#withRecord(async record => {
      const ordersMs = addAccountOrder(record.value.ordersMs ?? [], certificate, this.#options.clock.wallMs())
      if (ordersMs === undefined) throw new OrderError('account-limit', 'wait', LIMIT_REACHED)
      await record.change({ ordersMs })
    })
  }

  /** Gives an existing account the configured contact address, until the signal aborts. A failure delays no order. */
  async keepEmail(): Promise<void> {
    const { clock, signal, log } = this.#options
    while (!signal.aborted) {
      await this.#updateEmail().catch(error => {
        if (!signal.aborted) log.warn({ err: error }, 'could not change the email of the ACME account; retrying later')
      })
      await sleep(clock, EMAIL_CHECK_MS, signal)
    }
  }

  async #updateEmail(): Promise<void> {
    const { authority, sealer, email } = this.#options
    const { value, key: context } = await this.#read()
    const key = sealer.open(value.sealedKey, context)
    if (value.url === undefined || key === undefined || value.email === email) return
    await authority.setEmail({ url: value.url, key }, email)
    await this.#withRecord(record => record.change({ email }))
  }

  async #open(record: StoredRecord<AccountRecord>): Promise<Account> {
    const { sealer, log } = this.#options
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
      // The authority ignores the address in the registration of a key that it knows.
      const { email } = account.url === known ? record.value : this.#options
      await record.change({ url: account.url, email, sealedKey: sealer.seal(account.key, record.key) })
      if (account.url !== known) log.info({ account: account.url }, 'registered an ACME account')
      return account
    } finally {
      this.#lostUrl = undefined
    }
  }

  async #register(key: string): Promise<Account> {
    return { url: await this.#options.authority.register(key, this.#options.email), key }
  }

  /** Lets one caller at a time read and change the record, because their writes would conflict. */
  #withRecord<Result>(use: (record: StoredRecord<AccountRecord>) => Promise<Result>): Promise<Result> {
    const result = this.#turn.then(async () => use(await this.#read()))
    this.#turn = result.catch(() => undefined)
    return result
  }
}
