import { domainOf } from '@waiter/services'
import { DEFAULT_SUBJECT_PATTERN } from '../config/identity-provider-defaults.ts'
import { hasLogins } from '../config/login-defaults.ts'
import { type Guard, type Installation, lineToAdd } from './decision.ts'

export const DOMAINS_SHOWN_MAX = 5

/**
 * Without `trusted-domain`, a user's name keeps its domain. Releases before 0.7.0 dropped every domain, so their tokens
 * would not know their owners any more.
 */
export const TRUSTED_DOMAIN: Guard = {
  key: 'authenticator-config.trusted-domain',
  applies: hasLogins,
  async ask(installation, isChange) {
    const { jwt, 'trusted-domain': chosen } = installation.settings['authenticator-config']
    if (chosen !== undefined) return undefined
    // A router in a pod has a new data directory at each start, so the provider's addresses always need the key.
    const hasAddresses = jwt?.['subject-regex'].includes('@') ?? false
    if (!hasAddresses && !isChange) return undefined
    const { users, isTelling } = await findUsers(installation)
    const domains = [...new Set(users.flatMap(user => domainOf(user) ?? []))].slice(0, DOMAINS_SHOWN_MAX)
    if (!hasAddresses && isTelling && domains.length === 0) return undefined
    const seen = domains.length === 0 ? '' : ` This host has users of ${domains.join(', ')}.`
    const [guests, everybody] =
      jwt?.['subject-regex'] === DEFAULT_SUBJECT_PATTERN
        ? ['. By default they cannot log in at the provider', '. Every account at the provider can then log in']
        : ['', '']
    return {
      problem:
        'Waiter must know the domain of your users, because ada@example.com and ada@other.example are two people, ' +
        `and only one of them can own the tokens of ada.${seen}`,
      choices: [
        `name your domain: ${lineToAdd(this.key, domains.length === 1 ? domains[0]! : 'YOUR-DOMAIN')}. Users of ` +
          `other domains keep their whole name, so give their tokens that name (docs/reference/permissions.md)${guests}`,
        `if names have no domain, or all should keep it: ${lineToAdd(this.key, 'none')}${everybody}`,
      ],
    }
  },
}

/** Lists the users whom this host knows. `isTelling` is false if it knows none of those whom a proxy or provider names. */
export async function findUsers(installation: Installation): Promise<{ users: readonly string[]; isTelling: boolean }> {
  const { kind, jwt } = installation.settings['authenticator-config']
  const withKeys = await installation.listKeyUsers()
  if (kind === 'api-keys' && jwt === undefined) return { users: withKeys, isTelling: true }
  const logged = installation.listRequests().flatMap(({ principal }) => principal ?? [])
  // A host without routers sees no users, and leaves the question to the others.
  const isTelling = installation.roles === 'control' || logged.some(user => !withKeys.includes(user))
  return { users: [...withKeys, ...logged], isTelling }
}
