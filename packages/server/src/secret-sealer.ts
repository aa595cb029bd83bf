import { createStoreSealer } from '@waiter/auth'
import type { SecretSealer } from '@waiter/services'

/** Creates the sealer for the secrets of tokens. */
export function openSecretSealer({ storeSecrets }: { readonly storeSecrets: readonly string[] }): SecretSealer {
  return createStoreSealer(storeSecrets, 'token secrets')
}
