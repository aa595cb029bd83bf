import { type Millis, sleep, WorkQueue } from '@waiter/base'
import { isWildcard, mayHaveDomain, STORE_PREFIXES, type TokenRecord } from '@waiter/services'
import { StoreMirror } from '@waiter/store/port'
import { OrderError } from '../client/authority.ts'
import {
  type Admission,
  type CertificateRecord,
  EMPTY_RECORD,
  parseRecord,
  type StoredCertificate,
} from '../decide/records.ts'
import {
  awaitsAddress,
  decideStep,
  followAddresses,
  followAdvice,
  LOOK_UP_MS,
  mayAdmit,
  type Wish,
} from '../decide/schedule.ts'
import { readTokenNames, WantedNames } from '../decide/wanted-names.ts'
import { AccountKeeper } from './account-keeper.ts'
import type { KeeperOptions } from './keeper-options.ts'
import { type OrderParts, OrderRun } from './order-run.ts'
import { openRecords, type ReadRecord, type StoredRecord } from './stored-record.ts'

/** How many names the leader works on at the same time. */
export const ORDERS_AT_ONCE_MAX = 8
/** A new leader gives the routers this long to attach, because it can ask only attached ones about a challenge. */
const ATTACH_MS = 1_000
/** The delay after a failure of the store. */
const STORE_RETRY_MS = 5_000
/** Stored times are wall-clock times, and the wall clock may jump. So no timer runs longer than this. */
const TIMER_MS_MAX = 3_600_000

/** Orders and renews the certificates of the cluster while this node leads. All its lasting state is in the store. */
export class CertificateKeeper {
  readonly #options: KeeperOptions
  readonly #parts: OrderParts
  readonly #wanted: WantedNames
  /** The names that count against the limits of their owners. */
  readonly #admissions = new Map<string, Admission>()
  readonly #read: ReadRecord<CertificateRecord>
  /** The names that need a review. */
  readonly #queue: WorkQueue

  constructor(options: KeeperOptions) {
    this.#options = options
    this.#wanted = new WantedNames(options.rules)
    this.#parts = { options, accounts: new AccountKeeper(options), admit: (name, owner) => this.#admit(name, owner) }
    const parse = (text: string | undefined) => (text ? parseRecord(text) : EMPTY_RECORD)
    this.#read = openRecords(options, STORE_PREFIXES.certificates, parse, host => ({ host }))
    const { clock, signal, log } = options
    const onError = (err: unknown, host: string): void =>
      log.warn({ err, host }, 'could not update the record of a certificate; retrying')
    this.#queue = new WorkQueue({
      work: name => this.#review(name),
      atOnce: ORDERS_AT_ONCE_MAX,
      ownerOf: name => this.#wanted.latestUserOf(name)?.owner ?? '',
      retry: { firstMs: STORE_RETRY_MS, maxMs: STORE_RETRY_MS, onError },
      isPaused: true,
      clock,
      signal,
    })
  }

  /** Sets the names that certificate files cover, and that therefore need no order. */
  setFileNames(names: readonly string[]): void {
    this.#wanted.setFileNames(names)
    this.#touch(this.#wanted.list())
  }

  /** Works until the signal aborts. */
  async run(): Promise<void> {
    const { clock, signal, log } = this.#options
    const mirrors = [this.#mirrorTokens(), this.#mirrorRecords()]
    const following = mirrors.map(mirror => mirror.run())
    const ended = new Promise(resolve => {
      if (signal.aborted) resolve(undefined)
      else signal.addEventListener('abort', resolve, { once: true })
    })
    await Promise.race([ended, Promise.all([...mirrors.map(({ ready }) => ready), sleep(clock, ATTACH_MS, signal)])])
    while (!signal.aborted) {
      try {
        await this.#parts.accounts.reseal()
        break
      } catch (error) {
        if (!signal.aborted) log.warn({ err: error }, 'could not read or write the ACME account; retrying')
        await sleep(clock, STORE_RETRY_MS, signal)
      }
    }
    this.#touch(this.#wanted.list())
    this.#queue.start()
    await Promise.all([ended, this.#parts.accounts.keepEmail()])
    for (const mirror of mirrors) mirror.stop()
    await Promise.all([...following, this.#queue.finishRunning()])
  }

  #mirrorTokens(): StoreMirror<TokenRecord> {
    const { store, log } = this.#options
    return new StoreMirror<TokenRecord>({
      store,
      log,
      prefix: STORE_PREFIXES.tokens,
      parse: text => {
        const { owner, hosts, deleted, internal, 'last-update-time': time } = JSON.parse(text) as TokenRecord
        return { owner, hosts, deleted, internal, 'last-update-time': time } as TokenRecord
      },
      lazy: { skim: entry => !mayHaveDomain(entry), read: ({ value }) => JSON.parse(value) as TokenRecord },
      onChange: (token, _before, after) => this.#touch(this.#wanted.setToken(token, readTokenNames(token, after))),
    })
  }

  /** The watch reports the records of earlier leaders, and those that a restored snapshot adds. */
  #mirrorRecords(): StoreMirror<Pick<CertificateRecord, 'admission'>> {
    const { store, log } = this.#options
    return new StoreMirror<Pick<CertificateRecord, 'admission'>>({
      store,
      log,
      prefix: STORE_PREFIXES.certificates,
      parse: text => ({ admission: parseRecord(text).admission }),
      onChange: (name, before, after) => {
        if (after === undefined) this.#admissions.delete(name)
        else if (after.admission !== undefined) this.#admissions.set(name, after.admission)
        if (before === undefined) this.#touch([name])
      },
    })
  }

  #touch(names: Iterable<string>): void {
    for (const name of names) this.#queue.mark(name)
  }

  /** Takes one step for a name. Returns the time until its next review, or undefined if it needs none. */
  async #review(name: string): Promise<Millis | undefined> {
    const { clock, sealer, directory } = this.#options
    const record = await this.#read(name)
    await this.#reseal(record)
    const { certificate } = record.value
    const isCurrent =
      certificate?.directory === directory && sealer.open(certificate.sealedKey, record.key) !== undefined
    const nowMs = clock.wallMs()
    const step = decideStep(record.value, isCurrent ? certificate : undefined, this.#wishOf(name), nowMs)
    switch (step.kind) {
      case 'wait':
        return Math.min(step.untilMs - nowMs, await this.#watchAddress(name, record))
      case 'delete':
        await record.delete()
        return undefined
      case 'drop-order':
        await new OrderRun(this.#parts, name, record).drop()
        return 0
      case 'order':
        await new OrderRun(this.#parts, name, record).run(step.wish)
        return 0
      case 'ask-advice':
        // The certificate needs no renewal now, so a problem of an earlier configuration is over.
        await record.change({ certificate: await this.#askAdvice(name, step.certificate), problem: undefined })
        return 0
    }
  }

  /** Ends the back-off of a name that leads elsewhere than when it failed. Returns the time until the next look. */
  async #watchAddress(name: string, record: StoredRecord<CertificateRecord>): Promise<Millis> {
    const { dns, clock, log } = this.#options
    const { problem } = record.value
    const isLookedUp = this.#wanted.isWanted(name) && !isWildcard(name)
    if (!isLookedUp || problem === undefined || !awaitsAddress(problem, clock.wallMs())) return TIMER_MS_MAX
    const addresses = await dns.requireAddress(name).catch(() => [])
    const moved = followAddresses(problem, addresses, clock.wallMs())
    if (moved === undefined) return LOOK_UP_MS
    await record.change({ problem: moved })
    log.info({ host: name, addresses }, 'a name has a new address; trying again to get its certificate')
    return 0
  }

  #wishOf(name: string): Wish | undefined {
    if (!this.#wanted.isWanted(name)) return undefined
    const { settingsRevision, directory, isAdministrator } = this.#options
    const { owner, updatedMs = 0 } = this.#wanted.latestUserOf(name) ?? {}
    const isLimited = owner !== undefined && !isAdministrator(owner) && !this.#wanted.configured.has(name)
    return { owner: isLimited ? owner : undefined, revision: `${settingsRevision} ${updatedMs}`, directory }
  }

  /** Counts the name at once, so that orders which run at the same time cannot pass the limit together. */
  #admit(name: string, owner: string): Admission {
    const { namesPerOwner, clock } = this.#options
    const admission = { owner, atMs: clock.wallMs() }
    this.#admissions.delete(name)
    if (!mayAdmit(this.#admissions.values(), owner, namesPerOwner, admission.atMs)) {
      const message = `${owner} has had ${namesPerOwner} new names within a week, which is acme.names-per-owner.`
      throw new OrderError('owner-limit', 'wait', message)
    }
    this.#admissions.set(name, admission)
    return admission
  }

  /** Without an answer the planned renewal stays, so a failure here is no problem of the certificate. */
  async #askAdvice(name: string, certificate: StoredCertificate): Promise<StoredCertificate> {
    const { authority, clock, random, log } = this.#options
    const asking = certificate.id === undefined ? undefined : authority.advise(certificate.id)
    const advice = await asking?.catch(error => {
      log.info({ host: name, problem: (error as Error).message }, 'got no advice on the renewal of a certificate')
      return undefined
    })
    return followAdvice(certificate, advice, clock.wallMs(), random)
  }

  /** Encrypts the record's keys again after the cluster secret has changed. */
  async #reseal(record: StoredRecord<CertificateRecord>): Promise<void> {
    const renew = <Part extends { readonly sealedKey: string }>(part: Part | undefined): Part | undefined => {
      const sealedKey = part && this.#options.sealer.renew(part.sealedKey, record.key)
      return part === undefined || sealedKey === part.sealedKey ? part : { ...part, sealedKey }
    }
    const [certificate, order] = [renew(record.value.certificate), renew(record.value.order)]
    if (certificate !== record.value.certificate || order !== record.value.order)
      await record.change({ certificate, order })
  }
}
