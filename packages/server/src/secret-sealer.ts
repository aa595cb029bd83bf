import { createStoreSealer } from '@waiter/auth'
import type { SecretSealer } from '@waiter/services'
import type { ChildContext } from './process/messages.ts'

/** Creates the sealer for the secrets of tokens. */
export function openSecretSealer({ storeSecrets }: Pick<ChildContext, 'storeSecrets'>): SecretSealer {
  return createStoreSealer(storeSecrets, 'token secrets')
}
