import type { IdentityProviderSettings } from '@waiter/auth'
import { MS_PER_SECOND } from '@waiter/base'
import {
  ALGORITHMS,
  DEFAULT_ALGORITHMS,
  DEFAULT_SCOPES,
  DEFAULT_SUBJECT_PATTERN,
} from './identity-provider-defaults.ts'
import type { IdentityProviderConfig } from './identity-provider-schema.ts'

/**
 * The default pattern for a JWT's subject up to release 0.2.0. If a user's `email` claim matches it, that address
 * remains the user's name, even if the `sub` claim matches the current default pattern.
 */
const PLAIN_ADDRESS = '[a-zA-Z0-9._-]+@[a-zA-Z0-9.-]+'

/** Returns the only domain whose users the provider may log in. A `subject-regex` of the operator decides that by itself. */
export function onlyDomainOf(config: IdentityProviderConfig, trustedDomain: string | undefined): string | undefined {
  return config['subject-regex'] === DEFAULT_SUBJECT_PATTERN ? trustedDomain : undefined
}

/** Converts the identity provider's configuration to the router's settings. */
export function toIdentityProvider(config: IdentityProviderConfig, trustedDomain?: string): IdentityProviderSettings {
  const issuers = typeof config.issuer === 'string' ? [config.issuer] : config.issuer
  return {
    endpoints: {
      discoveryIssuer: config['jwks-url'] === undefined ? issuers[0] : undefined,
      keysUrl: config['jwks-url'],
      authorizeUri: config['oidc-authorize-uri'],
      tokenUri: config['oidc-token-uri'],
      userInfoUri: config['oidc-userinfo-uri'],
    },
    updateIntervalMs: config['update-interval-ms'],
    requestTimeoutMs: config['http-options']['timeout-ms'],
    issuers,
    issuerPatterns: config['issuer-patterns'],
    algorithms: config['supported-algorithms'].map(name => ALGORITHMS[name]),
    areAlgorithmsChosen: config['supported-algorithms'].toSorted().join() !== DEFAULT_ALGORITHMS.join(),
    tokenType: config['token-type'],
    subjectKeys: config['subject-key'] === undefined ? ['sub', 'email'] : [config['subject-key']],
    subjectPattern: config['subject-regex'],
    preferredSubjectPattern: config['subject-regex'] === DEFAULT_SUBJECT_PATTERN ? PLAIN_ADDRESS : undefined,
    onlyDomain: onlyDomainOf(config, trustedDomain),
    isUnverifiedEmailTaken: config['allow-unverified-email?'],
    expiryMsMax: config['max-expiry-duration-ms'],
    clockSkewMs: config['clock-skew-secs'] * MS_PER_SECOND,
    bearer: {
      isForApi: config['allow-bearer-auth-api?'],
      isForServices: config['allow-bearer-auth-services?'],
      isChallengeAlways: config['attach-www-authenticate-on-missing-bearer-token?'],
    },
    openId: toOpenId(config),
  }
}

function toOpenId(config: IdentityProviderConfig): IdentityProviderSettings['openId'] {
  if (config['jwks-url'] !== undefined && config['oidc-authorize-uri'] === undefined) return undefined
  return {
    scopes: config['oidc-scopes'],
    areScopesChosen: config['oidc-scopes'] !== DEFAULT_SCOPES,
    isForApi: config['allow-oidc-auth-api?'],
    isForServices: config['allow-oidc-auth-services?'],
    defaultMode: config['oidc-default-mode'],
    clientId: config['oidc-client-id'],
    clientSecret: config['oidc-client-secret'],
    challengesMax: config['oidc-num-challenge-cookies-allowed-in-request'],
    challengeMaxAgeSecs: config['oidc-challenge-max-age-secs'],
    userAgentProducts: config['oidc-redirect-user-agent-products'].map(product => product.toLowerCase()),
    sameSite: config['oidc-same-site-attribute'],
    strictOffsetSecs: config['oidc-strict-mode-cookie-age-offset-secs'],
  }
}
