import { sleep } from '@waiter/base'
import { isWildcard } from '@waiter/services'
import { type Account, type Challenge, type Order, OrderError } from '../client/authority.ts'
import { createKey } from '../client/x509.ts'
import type { Admission, CertificateRecord, ChallengeType } from '../decide/records.ts'
import { ATTEMPTS_PER_HOUR_MAX, chooseRenewalMs, nextProblem, noteAddresses, type Wish } from '../decide/schedule.ts'
import type { AccountKeeper } from './account-keeper.ts'
import type { KeeperOptions } from './keeper-options.ts'
import type { StoredRecord } from './stored-record.ts'

/** The pauses between reads of an order. After `count` reads, which take about two minutes, other names get a turn. */
const POLL = { firstMs: 100, maxMs: 10_000, count: 20 }

export interface OrderParts {
  readonly options: KeeperOptions
  readonly accounts: AccountKeeper
  /** Counts the name against its owner's limit. @throws OrderError if the limit is reached */
  readonly admit: (name: string, owner: string) => Admission
}

/**
 * Takes one name from its stored state to a certificate, or to a stored problem. Each step follows from the record and
 * from the order's state at the authority, so a new leader goes on where the last one stopped. A crash can only lose an
 * order whose URL was not stored yet.
 */
export class OrderRun {
  readonly #parts: OrderParts
  readonly #options: KeeperOptions
  readonly #name: string
  readonly #record: StoredRecord<CertificateRecord>
  /** The addresses that the name had before this run made its order. */
  #addresses: readonly string[] = []

  constructor(parts: OrderParts, name: string, record: StoredRecord<CertificateRecord>) {
    this.#parts = parts
    this.#options = parts.options
    this.#name = name
    this.#record = record
  }

  /** Rejects only if the store fails or this node stops leading. */
  async run(wish: Wish): Promise<void> {
    const { clock, random, signal, log } = this.#options
    let account: Account | undefined
    try {
      const { order: stored } = this.#record.value
      const admission = stored === undefined ? await this.#checkName(wish) : undefined
      account = await this.#parts.accounts.open()
      if (stored === undefined) await this.#follow(account, await this.#create(account, admission), wish)
      else if (stored.account !== account.url || this.#openKey() === undefined) await this.drop()
      else await this.#follow(account, await this.#options.authority.readOrder(account, stored.url), wish)
    } catch (error) {
      if (!(error instanceof OrderError) || signal.aborted) throw error
      if (account !== undefined && error.consequence === 'check-account') this.#parts.accounts.forget(account)
      const problem = noteAddresses(
        nextProblem(this.#record.value, error, wish, clock.wallMs(), random),
        this.#addresses,
      )
      if (error.endsOrder) await this.drop({ problem })
      else await this.#record.change({ problem })
      const fields = {
        host: this.#name,
        error: error.type,
        problem: error.message,
        retryAt: new Date(problem.retryAtMs),
      }
      log.warn(fields, 'could not get a certificate; retrying later')
    }
  }

  /** Ends the stored order. Its TXT record is removed first, so that a crash cannot leave it behind. */
  async drop(changes: Partial<CertificateRecord> = {}): Promise<void> {
    const { challenge } = this.#record.value.order ?? {}
    // The command logs its own failure, and a leftover TXT record does no harm.
    if (challenge?.type === 'dns-01')
      await this.#options.dns.changeText('cleanup', this.#name, challenge.answer).catch(() => undefined)
    await this.#record.change({ ...changes, order: undefined })
  }

  get #challengeType(): ChallengeType {
    return isWildcard(this.#name) ? 'dns-01' : 'http-01'
  }

  /** Makes the checks that need no authority. */
  async #checkName({ owner }: Wish): Promise<Admission | undefined> {
    if (this.#challengeType === 'http-01') this.#addresses = await this.#options.dns.requireAddress(this.#name)
    return this.#record.value.admission ?? (owner === undefined ? undefined : this.#parts.admit(this.#name, owner))
  }

  async #create(account: Account, admission: Admission | undefined): Promise<Order> {
    const { authority, clock, sealer, directory } = this.#options
    const { attempts, certificate } = this.#record.value
    await authority.connect()
    await this.#parts.accounts.countOrder(this.#record.value)
    // This write also shows that the store works, and that this node still leads.
    await this.#record.change({ admission, attempts: [...attempts, clock.wallMs()].slice(-ATTEMPTS_PER_HOUR_MAX) })
    const replaces = certificate?.directory === directory ? certificate.id : undefined
    const order = await authority.createOrder(account, this.#name, replaces).catch(error => {
      // The authority accepts `replaces` only once, and only from the account that ordered the certificate.
      if (replaces === undefined || !(error instanceof OrderError && error.endsOrder)) throw error
      return authority.createOrder(account, this.#name, undefined)
    })
    const sealedKey = sealer.seal(createKey(), this.#record.key)
    await this.#record.change({ order: { url: order.url, account: account.url, sealedKey } })
    return order
  }

  async #follow(account: Account, first: Order, wish: Wish): Promise<void> {
    const { authority, clock, signal } = this.#options
    let order = first
    let isProved = false
    for (let poll = 0; poll < POLL.count; poll++) {
      if (order.status === 'ready') order = await authority.finalize(account, order, this.#name, this.#openKey()!)
      if (order.status === 'valid') return await this.#finish(account, order)
      if (order.status === 'invalid') throw await this.#explain(account, order)
      if (order.status === 'pending' && !isProved) {
        const challenge = await authority.readChallenge(account, order, this.#challengeType)
        if (challenge.isOpen) await this.#prove(account, challenge, wish)
        isProved = true
      }
      if ((order.retryAfterMs ?? 0) > POLL.maxMs) break
      await sleep(clock, Math.max(order.retryAfterMs ?? 0, Math.min(POLL.maxMs, POLL.firstMs * 2 ** poll)), signal)
      signal.throwIfAborted()
      order = await authority.readOrder(account, order.url)
    }
    throw new OrderError('slow', 'wait', 'The authority has not finished the order yet.', order.retryAfterMs)
  }

  /** Publishes the answer to the challenge, and asks for the validation once the authority can find the answer. */
  async #prove(account: Account, challenge: Challenge, { revision }: Wish): Promise<void> {
    const { authority, dns, clock } = this.#options
    const { type, token, answer } = challenge
    const order = this.#record.value.order!
    if (order.challenge?.answer !== answer)
      await this.#record.change({ order: { ...order, challenge: { type, token, answer } } })
    if (type === 'http-01') await this.#requireRouters(token)
    else {
      // A command may succeed without setting the record, so it runs again when the operator may have fixed it.
      if (this.#record.value.order?.challenge?.presentedFor !== revision) {
        await dns.changeText('present', this.#name, answer)
        await this.#record.change({ order: { ...order, challenge: { type, token, answer, presentedFor: revision } } })
      }
      await dns.requireText(this.#name, answer)
    }
    // The order may have waited for long, and the hourly limit is about validations. So the attempt counts from now.
    await this.#record.change({ attempts: [...this.#record.value.attempts.slice(0, -1), clock.wallMs()] })
    await authority.validate(account, challenge)
  }

  async #requireRouters(token: string): Promise<void> {
    const { confirmed, missing } = await this.#options.askRouters(this.#name, token)
    if (confirmed > 0 && missing.length === 0) return
    const message =
      missing.length === 0
        ? 'No router is connected to the leader.'
        : `Every host needs this release and the section acme. These routers do not answer the challenge: ${missing.join(', ')}.`
    throw new OrderError('routers', 'wait', message)
  }

  /** Returns why an order is invalid. The reason of a failed validation is in its challenge. */
  async #explain(account: Account, order: Order): Promise<OrderError> {
    const challenge = await this.#options.authority
      .readChallenge(account, order, this.#challengeType)
      .catch(() => undefined)
    return challenge?.error ?? order.error ?? new OrderError('invalid', 'reject', 'The authority has ended the order.')
  }

  async #finish(account: Account, order: Order): Promise<void> {
    const { authority, clock, directory, random, log } = this.#options
    const issued = await authority.download(account, order, this.#name, this.#openKey()!)
    const renewAtMs = chooseRenewalMs(issued, random)
    if (issued.notAfterMs <= clock.wallMs())
      throw new OrderError('clock', 'reject', "The new certificate has already expired. Check the leader's clock.")
    const { sealedKey } = this.#record.value.order!
    await this.drop({ certificate: { ...issued, sealedKey, directory, renewAtMs, askAtMs: 0 }, problem: undefined })
    log.info({ host: this.#name, validTo: new Date(issued.notAfterMs) }, 'got a certificate')
  }

  #openKey(): string | undefined {
    const { order } = this.#record.value
    return order && this.#options.sealer.open(order.sealedKey, this.#record.key)
  }
}
