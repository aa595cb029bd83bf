import { z } from 'zod'
import { integer, optionalText } from './schema-parts.ts'

export const SENTINELS_MAX = 16

const host = z
  .string()
  .regex(
    /^(?:[\w.-]{1,253}|[\da-fA-F]*:[\da-fA-F]*:[\da-fA-F:.]*)$/,
    'an IP address or a name, without a scheme or a port',
  )
const port = z.int().min(1).max(65_535)
const text = (meaning: string) => optionalText(meaning, { charsMax: 4_096 })

const sentinel = z
  .strictObject({
    'master-name': z.string().min(1).max(256).describe('Name under which the Sentinels monitor the primary.'),
    addresses: z
      .array(z.strictObject({ host, port: port.default(26_379) }))
      .min(1)
      .max(SENTINELS_MAX)
      .describe('The Sentinels, each as `{host, port}`. The default port is 26379.'),
    username: text('User at the Sentinels.'),
    password: text('Password at the Sentinels.').meta({ secret: true }),
  })
  .optional()
  .describe('Asks Sentinels for the primary, instead of using `host` and `port`.')

const tls = z
  .strictObject({
    'ca-file': text('Certificates (PEM) of the authorities to trust. Default: those that Node trusts.'),
    'cert-file': text('Client certificate (PEM), if Redis asks for one.'),
    'key-file': text('Key (PEM) of that certificate.'),
    'server-name': text('Name in the certificates of the servers, if it differs from their address.'),
  })
  .refine(
    files => (files['cert-file'] === undefined) === (files['key-file'] === undefined),
    'set both cert-file and key-file, or neither',
  )
  .optional()
  .describe('TLS to Redis and the Sentinels. `{}` turns it on. Default: no encryption.')

const redis = z
  .strictObject({
    host: host.optional().describe('Address or name of the primary.'),
    port: port.default(6_379).describe('Its port.'),
    database: integer({ min: 0, default: 0 }, 'Number of the database.'),
    'key-prefix': z
      .string()
      .regex(/^[\w.:-]{1,64}$/, 'letters, digits, dot, colon, dash and underscore, at most 64')
      .default('waiter')
      .describe('All keys begin with this and a colon. Clusters with the same prefix share their tokens.'),
    username: text('User at Redis. Default: its user `default`.'),
    password: text('Password at Redis.').meta({ secret: true }),
    sentinel,
    tls,
  })
  .refine(where => (where.host === undefined) !== (where.sentinel === undefined), 'set either host or sentinel')

/** The schema of `kv-config`. */
export const kvConfig = z
  .strictObject({
    kind: z
      .enum(['raft', 'redis'])
      .default('raft')
      .describe('The control nodes keep the tokens, or Redis does. Use the same value on all hosts of a cluster.'),
    redis: redis.optional().describe('Redis or Valkey.'),
  })
  .refine(
    config => (config.kind === 'redis') === (config.redis !== undefined),
    'set both `kind: redis` and the section `redis`, or neither',
  )
  .prefault({})
  .describe('Where tokens are stored ([redis.md](../operations/redis.md)).')

export type RedisSettings = z.infer<typeof redis>
