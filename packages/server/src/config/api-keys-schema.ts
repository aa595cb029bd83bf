import { z } from 'zod'
import { section, userName } from './schema-parts.ts'

export const apiKeyList = z
  .array(
    z.strictObject({
      user: userName,
      sha256: z
        .string()
        .regex(/^[0-9a-f]{64}$/, 'the SHA-256 of the key: 64 hexadecimal digits in lower case')
        .meta({ secret: true }),
    }),
  )
  .max(10_000)

export const apiKeys = section('Users send a random key, as `Bearer KEY` or as the password of `Basic`.', {
  keys: apiKeyList
    .default([])
    .describe('Entries `{user, sha256}`, with the SHA-256 of the key in hex. One user may have several keys.'),
  'key-files': z
    .array(z.string().min(1))
    .max(16)
    .default([])
    .describe('YAML files with further lists like `keys`. Waiter reads them again when they change.'),
})
