import { hash } from 'node:crypto'
import { z } from 'zod'
import { apiKeys } from './api-keys-schema.ts'
import { identityProvider } from './identity-provider-schema.ts'
import { addresses, flag, headerName, integer, optionalFlag, section, userName } from './schema-parts.ts'

export const authenticator = section(
  'How Waiter recognises users ([security.md](../operations/security.md#who-is-asking)).',
  {
    kind: z
      .enum(['one-user', 'api-keys', 'trusted-header', 'jwt'])
      .default('one-user')
      .describe(
        'How Waiter recognises users: everybody is the same user, or by API keys, by a proxy in front, or by an identity provider.',
      ),
    'public-metrics': optionalFlag('Whether `/metrics` can be read without a login. Default: only with `one-user`.'),
    'one-user': section('Everybody is the same user.', {
      'run-as-user': userName.optional().describe('This user. Default: the user who started Waiter.'),
      'allow-other-accounts': flag(false, "Let this machine's other accounts manage Waiter, and so run commands."),
      'allow-remote-access': flag(
        false,
        'Let other machines manage Waiter, at a public `host` or through a proxy. Anyone who reaches it can run commands.',
      ),
    }),
    'api-keys': apiKeys,
    'trusted-header': section('A proxy in front of Waiter has authenticated the user and names the user in a header.', {
      header: headerName
        .default('x-forwarded-user')
        .describe('The header with the name of the user. Instances do not get it.'),
      addresses: addresses.describe(
        'Addresses and networks of the proxies that may set this header. It is ignored from all others.',
      ),
      'secret-sha256': z
        .string()
        .regex(/^(?:[0-9a-f]{64}|none)$/, 'the SHA-256 of the secret: 64 hexadecimal digits in lower case')
        .refine(digest => digest !== hash('sha256', ''), 'the SHA-256 of a secret that is not empty')
        .optional()
        .meta({ secret: true })
        .describe(
          'The SHA-256 of a [secret](logins.md#cookies-keys-and-proxies) that the proxy sends in `x-proxy-secret`, or `none`.',
        ),
    }),
    'trusted-domain': z
      .string()
      .regex(/^[^@/\s]{1,253}$/, 'a domain without @, such as example.com')
      .optional()
      .describe(
        'The domain of your users. With `example.com`, the user `alice@example.com` has the name `alice`, also ' +
          'in the list of administrators. Users of other domains keep their whole name, such as ' +
          '`alice@other.example`. Without this key, or with `none`, all users keep their whole name. An identity ' +
          'provider that names users by their addresses requires the key.',
      ),
    jwt: identityProvider.optional(),
    cookie: section('The login cookie `x-waiter-auth`, for browsers.', {
      'max-age-secs': integer({ min: 1, max: 31_536_000, default: 86_400 }, 'How long a login lasts.'),
      'same-site': z
        .enum(['lax', 'strict', 'none'])
        .default('lax')
        .describe(
          'Whether browsers send the cookie from pages of other sites. With `none` they accept it over https only.',
        ),
    }),
  },
)
