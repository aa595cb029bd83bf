import { createStoreSealer } from '@waiter/auth'
import { createPrng, silentLogger } from '@waiter/base'
import { createMemoryStore } from '@waiter/store'
import { VirtualClock } from '@waiter/testkit/clock'
import { type Authority, type Order, OrderError } from '../../src/client/authority.ts'
import { type CertificateRecord, parseRecord } from '../../src/decide/records.ts'
import type { Advice } from '../../src/decide/schedule.ts'
import type { Dns } from '../../src/dns/dns.ts'
import { CertificateKeeper } from '../../src/leader/certificate-keeper.ts'
import type { KeeperOptions } from '../../src/leader/keeper-options.ts'

export const MINUTE_MS = 60_000
export const HOUR_MS = 60 * MINUTE_MS
export const DAY_MS = 24 * HOUR_MS
export const SECRET = 'the first cluster secret'
export const RULES = { domains: ['example.test'], hostnames: ['localhost'], hasDnsCommand: true }

interface FakeOrder {
  readonly name: string
  readonly replaces: string | undefined
  status: Order['status']
  isValidated: boolean
  key?: string
}

/** A store, an authority and a DNS in memory, on a virtual clock. Leaders come and go, and all else stays. */
export class World {
  readonly clock = new VirtualClock()
  readonly store = createMemoryStore()
  readonly orders: FakeOrder[] = []
  readonly accountKeys = new Set<string>()
  readonly deactivatedAccounts = new Set<string>()
  /** The names with a valid authorization, which the authority uses again. */
  readonly authorizedNames = new Set<string>()
  readonly validationsMs: number[] = []
  /** The contact addresses of all registrations and changes. */
  readonly emails: (string | undefined)[] = []
  readonly txtRecords = new Set<string>()
  readonly wrongNames = new Set<string>()
  readonly unknownNames = new Set<string>()
  findAddresses: () => readonly string[] = () => ['192.0.2.1']
  /** Makes a call to the authority fail. */
  refuse: (call: keyof Authority) => OrderError | undefined = () => undefined
  /** The advice on the first certificate. */
  advice: Advice | undefined
  missingRouters: readonly string[] = []
  /** If true, the DNS command succeeds without setting the record. */
  isDnsCommandBroken = false
  /** The leader dies when this many more points are passed. There is one before and one after each of its effects. */
  pointsToLive = Number.POSITIVE_INFINITY
  keeper: CertificateKeeper | undefined
  readonly #random: () => number
  #end = new AbortController()
  #running: Promise<void> | undefined

  constructor(seed = 1) {
    const prng = createPrng(seed)
    this.#random = () => prng.next()
  }

  /** Ends the present leader, and starts a new one. */
  async lead(changes: Partial<KeeperOptions> = {}): Promise<void> {
    await this.stop()
    const end = new AbortController()
    this.#end = end
    const pass = (): void => {
      if (--this.pointsToLive === 0) end.abort()
      end.signal.throwIfAborted()
    }
    const mortal = <Port extends object>(port: Port, check: (call: string) => void = () => undefined): Port =>
      new Proxy(port, {
        get:
          (_, call: string) =>
          async (...args: unknown[]) => {
            pass()
            check(call)
            const result = await (port as Record<string, (...args: unknown[]) => unknown>)[call]!(...args)
            pass()
            return result
          },
      })
    const { compareAndSet, askRouters } = mortal({
      compareAndSet: this.store.compareAndSet,
      askRouters: async () => ({ confirmed: 1, missing: this.missingRouters }),
    })
    this.keeper = new CertificateKeeper({
      rules: RULES,
      directory: 'https://authority.test/',
      settingsRevision: '1',
      namesPerOwner: 20,
      isAdministrator: owner => owner === 'admin',
      store: this.store,
      ownStore: { ...this.store, compareAndSet },
      askRouters,
      sealer: createStoreSealer([SECRET], 'test'),
      authority: mortal(this.#createAuthority(), call => {
        const error = this.refuse(call as keyof Authority)
        if (error !== undefined) throw error
      }),
      dns: mortal(this.#createDns()),
      clock: this.clock,
      random: this.#random,
      signal: end.signal,
      log: silentLogger,
      ...changes,
    })
    this.#running = this.keeper.run()
  }

  async stop(): Promise<void> {
    this.#end.abort()
    await this.#running
  }

  async writeToken(token: string, fields: object = {}): Promise<void> {
    const key = `tokens/${token}`
    const record = { owner: 'alice', 'last-update-time': this.clock.wallMs(), ...fields }
    await this.store.compareAndSet(key, (await this.store.get(key))?.version ?? 0, JSON.stringify(record))
  }

  async read(name: string): Promise<CertificateRecord | undefined> {
    const entry = await this.store.get(`certificates/${name}`)
    return entry && parseRecord(entry.value)
  }

  #createAuthority(): Authority {
    const find = ({ url }: { readonly url: string }): FakeOrder => this.orders[Number(url)]!
    const show = (url: string): Order => ({
      url,
      status: find({ url }).status,
      authorizationUrl: url,
      finalizeUrl: url,
    })
    const requireActive = (url: string): string => {
      if (this.deactivatedAccounts.has(url)) throw new OrderError('unauthorized', 'check-account', 'deactivated')
      return url
    }
    return {
      connect: async () => undefined,
      register: async (key, email) => {
        this.emails.push(email)
        return requireActive(`account-${[...this.accountKeys.add(key)].indexOf(key)}`)
      },
      setEmail: async (_account, email) => void this.emails.push(email),
      createOrder: async (account, name, replaces) => {
        requireActive(account.url)
        if (replaces !== undefined && this.orders.some(order => order.replaces === replaces))
          throw new OrderError('alreadyReplaced', 'reject', 'already replaced')
        const status = this.authorizedNames.has(name) ? 'ready' : 'pending'
        return show(String(this.orders.push({ name, replaces, status, isValidated: false }) - 1))
      },
      readOrder: async (_account, url) => show(url),
      readChallenge: async (_account, { url }, type) => {
        const { isValidated, status } = find({ url })
        const error = status === 'invalid' ? new OrderError('unauthorized', 'reject', 'wrong answer') : undefined
        return { type, url, token: `token-${url}`, answer: `answer-${url}`, isOpen: !isValidated, error }
      },
      validate: async (_account, challenge) => {
        const order = find(challenge)
        const isPublished =
          challenge.type === 'dns-01'
            ? this.txtRecords.has(challenge.answer)
            : (await this.read(order.name))?.order?.challenge?.answer === challenge.answer
        order.isValidated = true
        this.validationsMs.push(this.clock.wallMs())
        this.clock.schedule(150, () => {
          order.status = isPublished && !this.wrongNames.has(order.name) ? 'ready' : 'invalid'
        })
      },
      finalize: async (_account, { url }, _name, key) => {
        Object.assign(find({ url }), { status: 'processing', key })
        this.clock.schedule(150, () => Object.assign(find({ url }), { status: 'valid' }))
        return show(url)
      },
      download: async (_account, { url }, _name, key) => {
        if (find({ url }).key !== key) throw new OrderError('bad-answer', 'reject', 'another key')
        const notBeforeMs = this.clock.wallMs()
        return { chain: `chain-${url}`, id: `id-${url}`, notBeforeMs, notAfterMs: notBeforeMs + 6 * DAY_MS }
      },
      advise: async id => (id === 'id-0' ? this.advice : undefined),
    }
  }

  #createDns(): Dns {
    return {
      requireAddress: async name => {
        if (this.unknownNames.has(name)) throw new OrderError('no-address', 'wait', 'no address')
        return this.findAddresses()
      },
      requireText: async (_name, value) => {
        if (!this.txtRecords.has(value)) throw new OrderError('no-txt-record', 'wait', 'no record')
      },
      changeText: async (action, _name, value) => {
        if (!this.isDnsCommandBroken) this.txtRecords[action === 'present' ? 'add' : 'delete'](value)
      },
    }
  }
}
