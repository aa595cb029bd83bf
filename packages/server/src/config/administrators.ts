import { createSimpleEntitlements, type Entitlements } from '@waiter/services'
import { ownUserName } from '../own-user.ts'
import type { Settings } from './schema.ts'
import { oneUserOf, trustedDomainOf } from './services-config.ts'

/** Builds the entitlements from the configuration. */
export function toEntitlements(settings: Settings): Entitlements {
  const domain = trustedDomainOf(settings)
  return createSimpleEntitlements([...ownAdministrators(settings), ...entriesOf(settings)], domain, {
    administratorsActForOthers: actForOthers(settings),
  })
}

/** Fills in the default of `administrators-act-for-others`, so that `/settings` shows the effective value. */
export function withEntitlementDefaults(settings: Settings): Settings {
  const config = settings['entitlement-config']
  const simple = { ...config.simple, 'administrators-act-for-others': actForOthers(settings) }
  return { ...settings, 'entitlement-config': { ...config, simple } }
}

function actForOthers(settings: Settings): boolean {
  const configured = settings['entitlement-config'].simple['administrators-act-for-others']
  return configured ?? settings['authenticator-config'].kind === 'one-user'
}

/** Returns a warning for each configured administrator that, judging by the configuration alone, matches no user. */
export function findIdleAdministrators(settings: Settings): readonly string[] {
  const config = settings['authenticator-config']
  const domain = trustedDomainOf(settings)
  const known = knownPrincipals(settings)
  return entriesOf(settings).flatMap(entry => {
    const { mayAdminister } = createSimpleEntitlements([entry], domain)
    if (known.some(mayAdminister)) return []
    const name = `the administrator ${JSON.stringify(entry)} (entitlement-config.simple.administrators)`
    if (config.kind === 'one-user') return [`${name} matches nobody: everybody is ${known[0]}`]
    if (config.kind === 'api-keys' && config['api-keys']['key-files'].length > 0) return []
    if (config.kind === 'api-keys' && config.jwt === undefined)
      return [`${name} matches nobody: no key under authenticator-config.api-keys is of this user`]
    if (/[@/]/.test(entry) || domain !== undefined) return []
    return [
      `${name} has no domain, so it does not match ${entry}@example.com: if users come with a domain, write it there, ` +
        'or set authenticator-config.trusted-domain',
    ]
  })
}

/**
 * Returns the users who are administrators by default. The list is empty except with `one-user` or `api-keys`
 * authentication, where the configuration lists all users.
 */
function ownAdministrators(settings: Settings): readonly string[] {
  switch (settings['authenticator-config'].kind) {
    case 'one-user':
      return [oneUserOf(settings)]
    case 'api-keys':
      return [ownUserName()]
    default:
      return []
  }
}

function entriesOf(settings: Settings): readonly string[] {
  return settings['entitlement-config'].simple.administrators
}

/** Lists the users that the configuration names, which are known before any login. */
function knownPrincipals(settings: Settings): readonly string[] {
  const config = settings['authenticator-config']
  if (config.kind === 'one-user') return [oneUserOf(settings)]
  return config.kind === 'api-keys' ? config['api-keys'].keys.map(({ user }) => user) : []
}
