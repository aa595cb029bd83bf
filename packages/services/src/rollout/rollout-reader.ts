import type { Millis } from '@waiter/base'
import type { ServicesConfig } from '../config.ts'
import type { TokenRecord } from '../model/token.ts'
import type { RolloutRecord } from '../versions/rollout-record.ts'
import type { WithdrawalRecord } from '../versions/withdrawal.ts'
import { nextRollout } from './next-rollout.ts'

export interface RolloutReaderOptions {
  readonly findToken: (name: string) => TokenRecord | undefined
  readonly findStored: (name: string) => RolloutRecord | undefined
  readonly findWithdrawals: (name: string) => WithdrawalRecord | undefined
  readonly config: ServicesConfig
  readonly wallMs: () => Millis
}

interface Cached {
  readonly stored: RolloutRecord | undefined
  readonly withdrawals: WithdrawalRecord | undefined
  readonly record: RolloutRecord | undefined
}

/**
 * Reads rollout records on a router. A record that is missing, or that lags behind its token, is brought up to date
 * with the leader's own rules. So no request waits for the leader's write.
 */
export class RolloutReader {
  readonly #options: RolloutReaderOptions
  readonly #cache = new WeakMap<TokenRecord, Cached>()

  constructor(options: RolloutReaderOptions) {
    this.#options = options
  }

  /** @param token the token, if the caller has read it from the store */
  find(name: string, token: TokenRecord | undefined = this.#options.findToken(name)): RolloutRecord | undefined {
    if (token === undefined) return undefined
    const { findStored, findWithdrawals, config, wallMs } = this.#options
    const [stored, withdrawals] = [findStored(name), findWithdrawals(name)]
    const cached = this.#cache.get(token)
    if (cached !== undefined && cached.stored === stored && cached.withdrawals === withdrawals) return cached.record
    const { record } = nextRollout({ record: stored, token, withdrawals, config, nowMs: wallMs() })
    this.#cache.set(token, { stored, withdrawals, record })
    return record
  }
}
