import { isIP } from 'node:net'
import { z } from 'zod'
import { optionalText, positive } from './schema-parts.ts'

const domain = z
  .string()
  .max(253)
  .regex(
    /^(?:\*\.)?(?:[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?\.)*[a-z](?:[a-z0-9-]{0,61}[a-z0-9])?$/,
    'a domain in lower case, such as example.com, without a scheme or a port',
  )

/** Returns true for an IP address with an optional port, as `dns.setServers` takes it. */
function isResolver(text: string): boolean {
  const [, v6, v4, port = '53'] = /^(?:\[(.+)\]|([\d.]+))(?::(\d{1,5}))?$/.exec(text) ?? []
  return isIP(v6 ?? v4 ?? text) !== 0 && Number(port) >= 1 && Number(port) <= 65_535
}

/** The schema of `acme`. */
export const acme = z
  .strictObject({
    'agree-to-terms': z
      .literal(true, "must be true, which says that you agree to the authority's terms of service")
      .describe("Must be `true`: you agree to the authority's terms of service."),
    domains: z
      .array(domain)
      .min(1)
      .max(1_000)
      .describe(
        '`example.com` allows certificates for that name and all names below it. `*.example.com` orders one wildcard certificate.',
      ),
    email: z
      .email('an email address')
      .max(254)
      .optional()
      .describe('Contact address of the account, for the authority.'),
    directory: z
      .string()
      .refine(url => /^https:\/\/[^@#]+$/.test(url) && URL.canParse(url), 'an https URL without a password')
      .default('https://acme-v02.api.letsencrypt.org/directory')
      .describe('Directory URL of the authority.'),
    'ca-file': optionalText('Certificates (PEM) to trust for HTTPS to the authority. Default: those that Node trusts.'),
    'external-account': z
      .strictObject({
        'key-id': z.string().min(1).max(1_024).describe('The key id from the authority.'),
        'hmac-key': z
          .string()
          .regex(/^[\w+/-]{16,1024}={0,2}$/, 'the key in base64url, as the authority shows it')
          .describe('The HMAC key from the authority, in base64url.')
          .meta({ secret: true }),
      })
      .optional()
      .describe('External account binding, for an authority that asks for it.'),
    profile: optionalText('Certificate profile of the authority, such as `shortlived`.', { charsMax: 64 }),
    'names-per-owner': positive(20, 'New host names that one owner may get in a week. Administrators have no limit.'),
    resolvers: z
      .array(z.string().refine(isResolver, 'an IP address with an optional port, such as 192.0.2.1:53'))
      .max(8)
      .default([])
      .describe('DNS servers in which the leader checks a name before it orders. Default: those of the machine.'),
    'dns-command': z
      .array(
        z
          .string()
          .max(4_096)
          .regex(/^[^\0]*$/),
        'a list of the program and its arguments, such as [/usr/local/bin/set-txt]',
      )
      .max(32)
      .refine(
        ([program]) => program?.startsWith('/') === true,
        'a list that begins with the absolute path of a program',
      )
      .optional()
      .describe('Program and arguments that set and remove the TXT records for wildcards. No shell reads them.')
      .meta({ secret: true }),
    'dns-command-timeout-ms': positive(120_000, 'Longest run of that program.').refine(
      ms => ms <= 3_600_000,
      'at most 3600000',
    ),
  })
  .refine(one => one['dns-command'] !== undefined || !one.domains.some(name => name.startsWith('*')), {
    path: ['domains'],
    message: 'a wildcard certificate needs acme.dns-command. To allow all names below example.com, write example.com',
  })
  .optional()
  .describe('Automatic certificates ([https.md](../operations/https.md#automatic-certificates)).')

export type AcmeSettings = NonNullable<z.infer<typeof acme>>

/** Checks that the port for HTTPS and the certificates go together. */
export function findHttpsProblems(settings: {
  readonly acme?: AcmeSettings | undefined
  readonly 'server-options': { readonly 'ssl-port'?: number | undefined; readonly certificates: readonly unknown[] }
}): readonly { readonly key: readonly string[]; readonly message: string }[] {
  const { 'ssl-port': port, certificates } = settings['server-options']
  if (settings.acme !== undefined)
    return port === undefined ? [{ key: ['acme'], message: 'needs server-options.ssl-port' }] : []
  const message = 'needs at least one of server-options.certificates, or the section acme'
  return port !== undefined && certificates.length === 0 ? [{ key: ['server-options', 'ssl-port'], message }] : []
}
