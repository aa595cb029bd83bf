import type { ClientDuplexStream } from '@grpc/grpc-js'
import type { RouterId, ServiceId } from '@waiter/base'
import type { BorrowRequest, BorrowResponse, RouterServiceClient } from '@waiter/protocol/messages'
import { type BorrowerNews, queueKeyOf, type SlotGrant, type SlotNeed, type SlotReturn } from '@waiter/slots'
import { fromNeed, fromReturn, toGrant } from './peer-wire.ts'

/**
 * Limits the news that wait for one message to a router that lends slots. If more pile up, the connection to that router
 * is treated as lost.
 */
const BACKLOG_MAX = 10_000

export interface LenderLineOptions {
  /** The lender's client. It is closed together with the stream. */
  readonly client: RouterServiceClient
  readonly borrowerId: RouterId
  readonly lenderId: RouterId
  /** The ids of the slots that this lender granted earlier and that are still in use. */
  readonly heldGrantIds: readonly number[]
  readonly onGrant: (grant: SlotGrant) => void
  readonly onReferral: (serviceId: ServiceId, lenderIds: readonly RouterId[]) => void
  /** Called once when the stream breaks, but never after this side has closed it. */
  readonly onLost: (error: Error | undefined) => void
}

/**
 * Wraps one gRPC stream to a router that lends slots. A message takes gRPC more than one turn of the event loop, so a
 * busy router would queue ever more of them, and their slots would serve nobody. News therefore wait here while a
 * message is being sent, and then leave together.
 */
export class LenderLine {
  readonly #client: RouterServiceClient
  readonly #stream: ClientDuplexStream<BorrowRequest, BorrowResponse>
  readonly #lost: (error?: Error) => void
  /** The unsent needs by `queueKeyOf`. */
  readonly #needs = new Map<string, SlotNeed>()
  readonly #returns: SlotReturn[] = []
  #backlog = 0
  #isSending = false
  #isOver = false

  constructor(options: LenderLineOptions) {
    const { client, borrowerId, lenderId, heldGrantIds } = options
    this.#client = client
    this.#stream = this.#client.borrow()
    this.#lost = (error?: Error): void => {
      if (this.#isOver) return
      this.#end()
      options.onLost(error)
    }
    this.#stream.on('data', ({ grants, referrals }: BorrowResponse) => {
      for (const grant of grants) if (!this.#isOver) options.onGrant(toGrant(grant))
      for (const { serviceId, lenderIds } of referrals) options.onReferral(serviceId, lenderIds)
    })
    this.#stream.on('error', this.#lost)
    this.#stream.on('end', this.#lost)
    this.#stream.write({
      hello: { borrowerId, lenderId, heldGrantIds: [...heldGrantIds] },
      needs: [],
      returns: [],
      goodbye: false,
    })
  }

  send({ needs, returns }: BorrowerNews): void {
    if (this.#isOver) return
    for (const need of needs) this.#needs.set(queueKeyOf(need.serviceId, need.pinnedTo), need)
    this.#returns.push(...returns)
    if (++this.#backlog > BACKLOG_MAX) this.#lost(new Error('the lender does not take what it is sent'))
    else this.#sendNext()
  }

  #sendNext(): void {
    if (this.#isOver || this.#isSending || this.#backlog === 0) return
    this.#isSending = true
    this.#stream.write(this.#takeNews(), () => {
      this.#isSending = false
      this.#sendNext()
    })
  }

  #takeNews(): BorrowRequest {
    const needs = Array.from(this.#needs.values(), fromNeed)
    this.#needs.clear()
    this.#backlog = 0
    return { hello: undefined, needs, returns: this.#returns.splice(0).map(fromReturn), goodbye: false }
  }

  /** Tells the lender that no slots are in use or wanted, so that it may drop this borrower. */
  sayGoodbye(): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#stream.write({ ...this.#takeNews(), goodbye: true })
    this.#stream.end()
    // The channel closes only after the stream has ended, so no message is lost.
    this.#client.close()
  }

  /** Aborts the stream as if it had broken, without telling the lending router that its slots are free. */
  cut(): void {
    if (!this.#isOver) this.#end()
  }

  #end(): void {
    this.#isOver = true
    this.#stream.cancel()
    this.#client.close()
  }
}
