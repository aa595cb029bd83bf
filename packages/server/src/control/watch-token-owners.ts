import type { Logger } from '@waiter/base'
import { readTokenSummary, STORE_PREFIXES, type TokenRecord } from '@waiter/services'
import { type KeyValueStore, StoreMirror } from '@waiter/store/port'

/**
 * Reports the owner of every token and each later change until the signal aborts. A deleted token has no owner.
 * Resolves when all existing tokens have been reported.
 */
export function watchTokenOwners(
  { store, signal, log }: { readonly store: KeyValueStore; readonly signal: AbortSignal; readonly log: Logger },
  onChange: (token: string, owner: string | undefined) => void,
): Promise<void> {
  const owners = new StoreMirror<string | undefined>({
    store,
    prefix: STORE_PREFIXES.tokens,
    parse: text => {
      const { deleted, owner } = JSON.parse(text) as TokenRecord
      return deleted === true ? undefined : owner
    },
    lazy: {
      skim: entry => {
        const owner = readTokenSummary(entry)?.owner
        if (owner !== undefined) onChange(entry.key.slice(STORE_PREFIXES.tokens.length), owner)
        return owner !== undefined
      },
      read: entry => readTokenSummary(entry)?.owner,
    },
    onChange: (token, _before, after) => onChange(token, after),
    log,
  })
  signal.addEventListener('abort', () => owners.stop(), { once: true })
  if (!signal.aborted) void owners.run()
  return owners.ready
}
