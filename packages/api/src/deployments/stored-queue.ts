import {
  beginDeployment,
  type DeploymentCall,
  type DeploymentQueue,
  endDeployment,
  listAhead,
  type QueueRefusal,
  renewDeployment,
  withoutForgotten,
  writeDeployment,
  writeRollback,
} from '@waiter/applications'
import { ok, type Result, updateRecord, WaiterError } from '@waiter/base'
import { type PreviousToken, STORE_PREFIXES, type TokenRecord, tagsOf } from '@waiter/services'
import type { KeyValueStore, Write } from '@waiter/store/port'
import { type Companion, isAtomicWithTokens, type TokenService, tokenBusy } from '../writers/token-service.ts'

/** In each conflict another call succeeds, so all deployments that a queue holds can begin at once. */
const CONFLICTS_MAX = 40
/** A deployment needs no token yet, so the quota of tokens does not limit the queues. */
export const QUEUES_PER_USER_MAX = 1_000
/** How many queues of killed commands one new deployment removes. */
const SWEPT_MAX = 8

const REFUSALS: Readonly<Record<QueueRefusal['kind'], { code: WaiterError['code']; status: number }>> = {
  waits: { code: 'WTR_DEPLOYMENT_WAITS', status: 409 },
  overtaken: { code: 'WTR_DEPLOYMENT_OVERTAKEN', status: 409 },
  unknown: { code: 'WTR_NO_SUCH_DEPLOYMENT', status: 409 },
  full: { code: 'WTR_TOO_MANY_DEPLOYMENTS', status: 429 },
}

type Decided = Result<DeploymentQueue, QueueRefusal>
type Named = Omit<DeploymentCall, 'nowMs'>

/**
 * The queue of one token's deployments in the store, or of the trials of one of its tags. Routers change it by
 * compare-and-set, without the leader.
 */
export class StoredQueue {
  readonly #store: KeyValueStore
  readonly #token: string
  readonly #tag: string | undefined
  readonly #key: string

  constructor(store: KeyValueStore, token: string, tag?: string) {
    this.#store = store
    this.#token = token
    this.#tag = tag
    this.#key = STORE_PREFIXES.deployments + (tag === undefined ? token : `${token}/${tag}`)
  }

  /** @returns the deployments for which this one waits */
  async begin(named: Named & { readonly commit: string | undefined }, tokens: TokenService): Promise<DeploymentQueue> {
    await this.#requireRoom(named.user)
    // The token is read after the queue. If an earlier deployment writes in between, the queue has changed too.
    const decide = async (queue: DeploymentQueue): Promise<Decided> => {
      const { record } = await tokens.read(this.#token)
      return beginDeployment(queue, atPresent(named), this.#targetOf(record))
    }
    return listAhead(await this.#update(decide), atPresent(named))
  }

  /** @returns the deployments for which this one waits */
  async renew(named: Named): Promise<DeploymentQueue> {
    return listAhead(await this.#update(queue => renewDeployment(queue, atPresent(named))), atPresent(named))
  }

  async end(named: Named): Promise<void> {
    await this.#update(queue => ok(endDeployment(queue, atPresent(named))))
  }

  /** Makes a write of the token or of the tag the write of this deployment. */
  asDeployment(named: Named): Companion {
    return async () => {
      const { queue, replace } = await this.#read()
      const isAtomic = await isAtomicWithTokens(this.#store)
      return (existing, written) => {
        const change = { before: this.#targetOf(existing), after: this.#targetOf(written) ?? written, tag: this.#tag }
        return replace(this.#accept(writeDeployment(queue, atPresent(named), { ...change, isAtomic })))
      }
    }
  }

  /** Makes a write of the token a rollback, after which no open deployment may write. */
  asRollback(user: string): Companion {
    return async () => {
      const { queue, replace } = await this.#read()
      return (_, after) => (queue.length === 0 ? undefined : replace(writeRollback(queue, user, after)))
    }
  }

  /** Returns the write that the deployments of this queue replace. */
  #targetOf(record: TokenRecord | undefined): PreviousToken | undefined {
    if (record?.deleted === true) return undefined
    return this.#tag === undefined ? record : tagsOf(record).find(({ name }) => name === this.#tag)?.write
  }

  async #update(decide: (queue: DeploymentQueue) => Decided | Promise<Decided>): Promise<DeploymentQueue> {
    const { text } = await updateRecord({
      store: this.#store,
      key: this.#key,
      update: async stored => renderQueue(this.#accept(await decide(parseQueue(stored)))),
      attemptsMax: CONFLICTS_MAX,
      busy: () => tokenBusy(this.#token),
    })
    return parseQueue(text)
  }

  async #read(): Promise<{ readonly queue: DeploymentQueue; replace(next: DeploymentQueue): Write }> {
    const entry = await this.#store.get(this.#key)
    return {
      queue: parseQueue(entry?.value),
      replace: next => ({ key: this.#key, expected: entry?.version ?? 0, value: renderQueue(next) }),
    }
  }

  /** Counts the other queues in which the user has a deployment, and removes some that everybody has left. */
  async #requireRoom(user: string): Promise<void> {
    const forgotten: Write[] = []
    let count = 0
    for await (const { key, value, version } of this.#store.list(STORE_PREFIXES.deployments)) {
      const queue = withoutForgotten(JSON.parse(value) as DeploymentQueue, Date.now())
      if (queue.length === 0) forgotten.push({ key, expected: version, value: undefined })
      else if (key !== this.#key && queue.some(one => one.user === user)) count += 1
    }
    for (const { key, expected } of forgotten.slice(0, SWEPT_MAX))
      await this.#store.compareAndSet(key, expected, undefined)
    if (count < QUEUES_PER_USER_MAX) return
    const message = `${user} has open deployments of ${count} tokens. Those of killed commands count for an hour.`
    throw this.#failure({ kind: 'full', message })
  }

  #accept(decided: Decided): DeploymentQueue {
    if (decided.ok) return decided.value
    throw this.#failure(decided.error)
  }

  #failure({ kind, message }: QueueRefusal): WaiterError {
    return new WaiterError(message, { ...REFUSALS[kind], details: { token: this.#token } })
  }
}

function atPresent<Call extends Named>(named: Call): Call & DeploymentCall {
  return { ...named, nowMs: Date.now() }
}

function parseQueue(text: string | undefined): DeploymentQueue {
  return text === undefined ? [] : JSON.parse(text)
}

function renderQueue(queue: DeploymentQueue): string | undefined {
  return queue.length === 0 ? undefined : JSON.stringify(queue)
}
