import { z } from 'zod'
import { flag, integer, optionalInteger, optionalText, positive, section } from './schema-parts.ts'

const certificate = z.strictObject({
  cert: z.string().min(1),
  key: z.string().min(1),
  names: z
    .array(z.string().regex(/^(?:\*\.)?[a-z0-9_]([a-z0-9_.-]*[a-z0-9_])?$/i, 'a host name, or `*.` and one'))
    .min(1)
    .max(1_000)
    .optional(),
})

const CERTIFICATES_MAX = 1_000
const STREAMS_MAX = 10_000

const backendTls = z
  .strictObject({
    verify: flag(false, 'Check the certificates of instances. Off by default, because local processes make their own.'),
    ca: optionalText('PEM file of the trusted authorities. Default: those of the system.'),
    'server-name': optionalText('Name that the certificates must have. Default: the host.'),
    cert: optionalText('PEM file of the certificate that Waiter shows to instances that ask for one.'),
    key: optionalText('PEM file of the key of that certificate.'),
  })
  .refine(({ cert, key }) => (cert === undefined) === (key === undefined), {
    path: ['cert'],
    message: 'cert and key go together',
  })
  .prefault({})
  .describe('TLS with instances whose `backend-proto` is `https` or `h2`.')

export const server = section('HTTPS, and the connections of clients.', {
  'ssl-port': optionalInteger(
    { min: 0, max: 65_535 },
    'Port for HTTPS of the first router; other nodes use the next ports. 0: any free port. Without it there is no HTTPS.',
  ),
  certificates: z
    .array(certificate)
    .max(CERTIFICATES_MAX)
    .default([])
    .describe(
      'Entries `{cert, key, names}` with two PEM files: the certificate with its chain, and its key. `names` ' +
        'lists the host names for which Waiter serves this certificate. The default is the names in the ' +
        'certificate. For a name that no entry has, Waiter serves an automatic certificate (`acme`) if it has one ' +
        'for that name, and otherwise the first entry. Waiter reads changed files again.',
    ),
  'acme-webroot': optionalText(
    'Directory in which an ACME client puts `.well-known/acme-challenge`. Waiter serves these files for every host.',
  ),
  'allow-plain-logins': flag(
    false,
    'Whether other machines may send keys and logins over plain HTTP, although Waiter serves HTTPS.',
  ),
  'ssl-min-version': z.enum(['TLSv1.2', 'TLSv1.3']).default('TLSv1.2').describe('Oldest accepted version of TLS.'),
  'handshake-timeout-ms': positive(10_000, 'Longest TLS handshake.'),
  'handshakes-max': positive(
    512,
    'TLS handshakes at the same time in a router process. Beyond that the oldest one is dropped.',
  ),
  'certificate-check-interval-ms': positive(2_000, 'How often Waiter checks whether certificate files have changed.'),
  'http2-streams-max': integer(
    { min: 1, max: STREAMS_MAX, default: 256 },
    'Requests or gRPC calls at the same time on one HTTP/2 connection. Further ones wait in the client.',
  ),
  'queued-bodies-bytes-max': integer(
    { min: 0, default: 64 * 1024 * 1024 },
    'Memory of a router process for queued requests, [shared by all services](sharing.md#sharing-a-router).',
  ),
  'backend-tls': backendTls,
})
