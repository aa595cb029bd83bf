import { type Logger, sleep } from '@waiter/base'
import { epochClock } from '@waiter/base/node'
import { type SecretSealer, STORE_PREFIXES } from '@waiter/services'
import type { KeyValueStore } from '@waiter/store'

const RETRY_MS = 5_000

export interface LoginRenewal {
  readonly store: Pick<KeyValueStore, 'watch'>
  /** Writes to the store, and fails once another node leads. */
  readonly write: KeyValueStore['compareAndSet']
  readonly sealer: SecretSealer
  readonly signal: AbortSignal
  readonly log: Logger
}

/** Encrypts the passwords of registry logins with the newest cluster secret, until a leader's session ends. */
export async function keepLoginsRenewed({ store, write, sealer, signal, log }: LoginRenewal): Promise<void> {
  while (!signal.aborted) {
    try {
      for await (const change of store.watch(STORE_PREFIXES.registryLogins, signal)) {
        if (change.kind !== 'put') continue
        const { key, value, version } = change.entry
        const { renewLogins } = await import('@waiter/services/images')
        const renewed = renewLogins(key.slice(STORE_PREFIXES.registryLogins.length), JSON.parse(value), sealer)
        // After a conflict, the watch reports the other write, and the record is checked again.
        if (renewed !== undefined) await write(key, version, JSON.stringify(renewed))
      }
    } catch (error) {
      if (!signal.aborted) log.warn({ err: error }, 'could not encrypt registry logins with the newest cluster secret')
    }
    await sleep(epochClock, RETRY_MS, signal)
  }
}
