import type { Millis } from '@waiter/base'
import type { ChallengeType, IssuedCertificate, StoredChallenge } from '../decide/records.ts'
import type { Advice, Setback } from '../decide/schedule.ts'

/** The longest error text that is stored and shown. */
export const DETAIL_CHARS_MAX = 500

export interface Account {
  readonly url: string
  /** The private key, in PEM format. */
  readonly key: string
}

export interface Order {
  readonly url: string
  readonly status: 'pending' | 'ready' | 'processing' | 'valid' | 'invalid'
  /** An order has one name, and so one authorization. */
  readonly authorizationUrl: string
  readonly finalizeUrl: string
  readonly certificateUrl?: string | undefined
  readonly error?: OrderError | undefined
  /** How long the authority wants the client to wait before it reads the order again. */
  readonly retryAfterMs?: Millis | undefined
}

export interface Challenge extends StoredChallenge {
  readonly url: string
  /** True until the client has asked for the validation, or the authority has decided without it. */
  readonly isOpen: boolean
  readonly error?: OrderError | undefined
}

/** The calls to a certificate authority. They fail with {@link OrderError}. */
export interface Authority {
  /** Checks that the authority answers, unless its last answer showed that. */
  connect(): Promise<void>
  /** Creates the account of a key, or finds it. Returns its URL. */
  register(key: string, email: string | undefined): Promise<string>
  /** Replaces or removes the contact address of the account. */
  setEmail(account: Account, email: string | undefined): Promise<void>
  /** @param replaces the id of the certificate that the order renews */
  createOrder(account: Account, name: string, replaces: string | undefined): Promise<Order>
  readOrder(account: Account, url: string): Promise<Order>
  readChallenge(account: Account, order: Order, type: ChallengeType): Promise<Challenge>
  validate(account: Account, challenge: Challenge): Promise<void>
  finalize(account: Account, order: Order, name: string, key: string): Promise<Order>
  /** Downloads the certificate, and checks that it belongs to the name and the key. */
  download(account: Account, order: Order, name: string, key: string): Promise<IssuedCertificate>
  /** Returns undefined if the authority gives no advice on renewals. */
  advise(certificateId: string): Promise<Advice | undefined>
}

/**
 * - `wait`: something is not ready. The order goes on later.
 * - `retry`: the attempt has failed, but its order is still usable.
 * - `reject`: the attempt has failed, and the next one needs a new order.
 * - `check-account`: like `reject`, and the authority may have deactivated or forgotten the account.
 */
export type Consequence = 'wait' | 'retry' | 'reject' | 'check-account'

/** Why an order cannot go on. Every user may read the message. */
export class OrderError extends Error implements Setback {
  override readonly name: string = 'OrderError'
  readonly type: string
  readonly consequence: Consequence
  readonly retryAfterMs: Millis | undefined

  constructor(type: string, consequence: Consequence, message: string, retryAfterMs?: Millis) {
    // The authority's text may quote a page of any server, so it must not reach a terminal with control characters.
    super(
      message
        .slice(0, DETAIL_CHARS_MAX)
        .toWellFormed()
        .replaceAll(/\p{C}+/gu, ' '),
    )
    this.type = type
    this.consequence = consequence
    this.retryAfterMs = retryAfterMs
  }

  get detail(): string {
    return this.message
  }

  get isWait(): boolean {
    return this.consequence === 'wait'
  }

  get endsOrder(): boolean {
    return this.consequence === 'reject' || this.consequence === 'check-account'
  }
}
