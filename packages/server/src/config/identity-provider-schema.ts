import { DAY_MS } from '@waiter/base'
import { findEndpointProblem } from '@waiter/router/settings'
import { z } from 'zod'
import {
  ALGORITHMS,
  DEFAULT_ALGORITHMS,
  DEFAULT_SCOPES,
  DEFAULT_SUBJECT_PATTERN,
} from './identity-provider-defaults.ts'
import { flag, integer, optionalText, positive, section } from './schema-parts.ts'

const endpoint = z
  .string()
  .max(2_048)
  .superRefine((text, context) => {
    const message = findEndpointProblem(text)
    if (message !== undefined) context.addIssue({ code: 'custom', message })
  })
const patterns = z.array(z.string().min(1).max(1_024)).max(64)

/** The schema of an identity provider, whose JWTs Waiter accepts and at which users log in. */
export const identityProvider = z
  .strictObject({
    'jwks-url': endpoint
      .optional()
      .describe(
        'URL of the public keys. By default Waiter reads this URL, and those of `oidc-authorize-uri`, ' +
          '`oidc-token-uri` and `oidc-userinfo-uri`, from `/.well-known/openid-configuration` of the first ' +
          '`issuer`.',
      ),
    'update-interval-ms': integer(
      { min: 1_000, default: 60_000 },
      'How often Waiter fetches the keys. It does so sooner if a web token names an unknown key.',
    ),
    'http-options': section('Requests to the provider.', {
      'timeout-ms': positive(5_000, 'Longest wait for an answer of the provider.'),
    }),
    issuer: z
      .union([z.string().min(1).max(1_024), patterns])
      .default([])
      .describe('Accepted issuers: the exact `iss` of web tokens, one or several.'),
    'issuer-patterns': patterns.default([]).describe('Patterns of accepted issuers. They must match the whole `iss`.'),
    'supported-algorithms': z
      .array(z.enum(Object.keys(ALGORITHMS) as (keyof typeof ALGORITHMS)[]))
      .min(1)
      .default([...DEFAULT_ALGORITHMS])
      .describe(
        'Accepted signing algorithms. If you keep the default, logins also accept the algorithms that the ' +
          'provider lists in its discovery document.',
      ),
    'token-type': z
      .string()
      .min(1)
      .max(64)
      .default('JWT')
      .describe('Accepted `typ` in the header of a web token. With `JWT` it may also be missing.'),
    'subject-key': optionalText(
      'The claim with the name of the user. Default: `sub`, or `email` if `sub` does not match `subject-regex`.',
      { charsMax: 64 },
    ),
    'allow-unverified-email?': flag(
      false,
      'Accept an `email` without `email_verified`. Use this only if users cannot choose their address at the provider.',
    ),
    'subject-regex': z
      .string()
      .min(1)
      .max(1_024)
      .default(DEFAULT_SUBJECT_PATTERN)
      .describe(
        'Pattern that must match the whole name. With the default, only e-mail addresses of `trusted-domain` log in.',
      ),
    'max-expiry-duration-ms': positive(
      DAY_MS,
      'Bearer tokens that are valid for longer than this are refused. A `strict` login ends after this at the latest.',
    ),
    'clock-skew-secs': integer(
      { min: 0, max: 300, default: 10 },
      'Accepted difference between the clocks of the provider and of Waiter.',
    ),
    'allow-bearer-auth-api?': flag(true, 'Accept web tokens (`authorization: Bearer`) for the API.'),
    'allow-bearer-auth-services?': flag(false, 'Accept web tokens for services.'),
    'attach-www-authenticate-on-missing-bearer-token?': flag(
      true,
      'Send `WWW-Authenticate: Bearer` even if the request had no token.',
    ),
    'allow-oidc-auth-api?': flag(false, 'Send browsers to the login page when they use the API.'),
    'allow-oidc-auth-services?': flag(
      false,
      'Send browsers to the login page when they use services. A token can choose `relaxed`, `strict` or `false` in `env.USE_OIDC_AUTH`.',
    ),
    'oidc-authorize-uri': endpoint
      .optional()
      .describe('URL of the login page. With `jwks-url` but without this key there are no logins by OpenID Connect.'),
    'oidc-token-uri': endpoint.optional().describe('URL that exchanges the code of a login for a web token.'),
    'oidc-userinfo-uri': endpoint
      .optional()
      .describe('URL of the UserInfo endpoint. Waiter asks there if the web token of a login does not name the user.'),
    'oidc-scopes': z
      .string()
      .max(1_024)
      .regex(/^(?:[!#-[\]-~]+ )*openid(?: [!#-[\]-~]+)*$/, 'names separated by one blank, `openid` among them')
      .default(DEFAULT_SCOPES)
      .describe(
        'Scopes that a login requests. If you keep the default, Waiter leaves out those that the discovery ' +
          'document does not list.',
      ),
    'oidc-client-id': optionalText('Client id of Waiter at the provider. Default: each host name is a client id.', {
      charsMax: 256,
    }),
    'oidc-client-secret': optionalText('The secret of the client, if the provider issued one.', {
      charsMax: 1_024,
    }).meta({
      secret: true,
    }),
    'oidc-default-mode': z
      .enum(['relaxed', 'strict'])
      .default('relaxed')
      .describe(
        '`relaxed`: a login lasts for `cookie.max-age-secs`. `strict`: it ends with the web token of the provider.',
      ),
    'oidc-strict-mode-cookie-age-offset-secs': integer(
      { min: 0, max: 3_600, default: 15 },
      'With `strict` a login ends this long before the web token.',
    ),
    'oidc-challenge-max-age-secs': integer({ min: 10, max: 3_600, default: 300 }, 'How long a login may take.'),
    'oidc-num-challenge-cookies-allowed-in-request': integer(
      { min: 1, max: 100, default: 20 },
      'Logins that one browser may have in progress. Beyond that it gets no further login page.',
    ),
    'oidc-redirect-user-agent-products': z
      .array(z.string().min(1).max(64))
      .max(64)
      .default(['chrome', 'mozilla'])
      .describe(
        'Products in `user-agent` that count as browsers. Other clients get 401 instead of a login page, unless they send `accept-redirect: yes`.',
      ),
    'oidc-same-site-attribute': z
      .enum(['lax', 'none'])
      .default('lax')
      .describe('`SameSite` of the cookies of a login. Use `none` for services in frames of other sites.'),
  })
  .superRefine((provider, context) => {
    const report = (key: string, message: string) => context.addIssue({ code: 'custom', path: [key], message })
    if (provider.issuer.length === 0 && provider['issuer-patterns'].length === 0)
      report('issuer', 'without `issuer` or `issuer-patterns` no token is believed')
    if (provider['oidc-client-secret'] !== undefined && provider['oidc-client-id'] === undefined)
      report('oidc-client-secret', 'a secret goes with an oidc-client-id')
    if (provider['jwks-url'] === undefined) {
      const [issuer = ''] = [provider.issuer].flat()
      const problem = findEndpointProblem(issuer)
      if (problem !== undefined) report('jwks-url', `is missing, and the first \`issuer\` cannot tell it: ${problem}`)
      return
    }
    const [authorize, token] = [provider['oidc-authorize-uri'], provider['oidc-token-uri']]
    if ((authorize === undefined) !== (token === undefined))
      report('oidc-authorize-uri', 'oidc-authorize-uri and oidc-token-uri go together')
    if (authorize === undefined && (provider['allow-oidc-auth-api?'] || provider['allow-oidc-auth-services?']))
      report('oidc-authorize-uri', 'logins by OpenID Connect need oidc-authorize-uri and oidc-token-uri')
  })
  .describe('An [identity provider](logins.md#an-identity-provider). Default: none.')

export type IdentityProviderConfig = z.infer<typeof identityProvider>
