import type { SecretSealer } from '@waiter/services'
import { createSealedBox } from './sealed-box.ts'

/** Encrypts text that Waiter keeps in its store, and so in snapshots. The keys are never stored there. */
export type StoreSealer = SecretSealer

/**
 * @param secrets the cluster's secrets; the first seals, and all open
 * @param purpose names the kind of text, so that each kind has keys of its own. Changing it makes stored text unreadable.
 */
export function createStoreSealer(secrets: readonly string[], purpose: string): StoreSealer {
  // The keys do not depend on the cluster's name, so that a snapshot can be restored under another name.
  const box = createSealedBox({ secrets, purpose, clusterName: '', charsMax: Number.POSITIVE_INFINITY })
  const newestKey = keyOf(box.seal(''))
  const open = (sealed: string, context: string): string | undefined => {
    const text = box.open(sealed, context)
    return typeof text === 'string' ? text : undefined
  }
  return {
    seal: (text, context) => box.seal(text, context),
    open,
    renew: (sealed, context) => {
      const text = keyOf(sealed) === newestKey ? undefined : open(sealed, context)
      return text === undefined ? sealed : box.seal(text, context)
    },
  }
}

/** Returns the format version and the key id, with which every sealed text begins. */
function keyOf(sealed: string): string {
  return sealed.slice(0, sealed.lastIndexOf('.'))
}
