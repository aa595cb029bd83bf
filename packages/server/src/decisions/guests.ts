import { patternOfDomains } from '@waiter/services'
import { trustedDomainOf } from '../config/services-config.ts'
import { onlyDomainOf } from '../config/to-identity-provider.ts'
import { type Guard, lineToAdd } from './decision.ts'
import { DOMAINS_SHOWN_MAX, findUsers } from './trusted-domain.ts'

/** By default, a provider logs in only the users of the trusted domain. Releases before 0.7.0 admitted all its accounts. */
export const GUESTS: Guard = {
  key: 'authenticator-config.jwt.subject-regex',
  applies(settings) {
    const { jwt } = settings['authenticator-config']
    return jwt !== undefined && onlyDomainOf(jwt, trustedDomainOf(settings)) !== undefined
  },
  async ask(installation, isChange) {
    if (!isChange) return undefined
    const trusted = trustedDomainOf(installation.settings)!
    const { users, isTelling } = await findUsers(installation)
    const withKeys = await installation.listKeyUsers()
    // Patterns are case-sensitive, so they need the domains as the provider writes them.
    const domains = new Set(users.flatMap(user => (withKeys.includes(user) ? [] : (/@(.+)/.exec(user)?.[1] ?? []))))
    const isTrusted = (domain: string): boolean => domain.toLowerCase() === trusted.toLowerCase()
    const own = [trusted, ...[...domains].filter(isTrusted)]
    const guests = [...domains].filter(domain => !isTrusted(domain)).slice(0, DOMAINS_SHOWN_MAX)
    if (isTelling && guests.length === 0) return undefined
    const seen = guests.length === 0 ? 'does not show whether there are others' : `shows users of ${guests.join(', ')}`
    const admit = (names: readonly string[]): string => lineToAdd(this.key, patternOfDomains(names))
    return {
      problem: `by default, only the users of ${trusted} may log in at the identity provider, and the request log ${seen}.`,
      choices: [
        `keep all others out: ${admit(own)}`,
        `let guests log in and run commands: ${admit([...own, ...(guests.length === 0 ? ['THEIR-DOMAIN'] : guests)])}`,
      ],
    }
  },
}
