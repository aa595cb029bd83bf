import { type LeaderStore, LeaderWriter, type Logger, sleep } from '@waiter/base'
import { epochClock } from '@waiter/base/node'
import { type SecretSealer, STORE_PREFIXES } from '@waiter/services'
import type { KeyValueStore } from '@waiter/store'

const RETRY_MS = 5_000

export interface LoginRenewal {
  readonly store: Pick<KeyValueStore, 'watch'>
  readonly ownStore: LeaderStore
  readonly sealer: SecretSealer
  readonly signal: AbortSignal
  readonly log: Logger
}

/** Encrypts the passwords of registry logins with the newest cluster secret, until a leader's session ends. */
export async function keepLoginsRenewed({ store, ownStore, sealer, signal, log }: LoginRenewal): Promise<void> {
  const prefix = STORE_PREFIXES.registryLogins
  const writer = new LeaderWriter({ store: ownStore, prefix, clock: epochClock, signal, log })
  while (!signal.aborted) {
    try {
      for await (const change of store.watch(prefix, signal)) {
        if (change.kind !== 'put') continue
        const { key, value, version } = change.entry
        const { renewLogins } = await import('@waiter/services/images')
        const user = key.slice(prefix.length)
        const renewed = renewLogins(user, JSON.parse(value), sealer)
        // After a conflict, the watch reports the other write, and the record is checked again.
        if (renewed !== undefined) await writer.replace(user, version, JSON.stringify(renewed))
      }
    } catch (error) {
      if (!signal.aborted) log.warn({ err: error }, 'could not encrypt registry logins with the newest cluster secret')
    }
    await sleep(epochClock, RETRY_MS, signal)
  }
}
