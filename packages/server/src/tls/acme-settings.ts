import type { NameRules } from '@waiter/acme'
import { createStoreSealer } from '@waiter/auth'
import type { AcmeSettings } from '../config/acme-schema.ts'
import type { ChildContext } from '../process/messages.ts'

/** Returns what the routers and the leader must agree on: which names get certificates, and how keys are encrypted. */
export function toAcmeParts({ settings, storeSecrets }: ChildContext, acme: AcmeSettings) {
  const rules: NameRules = {
    domains: acme.domains,
    hostnames: [settings.hostname].flat(),
    hasDnsCommand: acme['dns-command'] !== undefined,
  }
  return { rules, sealer: createStoreSealer(storeSecrets, 'certificate keys') }
}
