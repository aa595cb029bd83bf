import { z } from 'zod'

const text = z.string().min(1).max(4_096)

const authSchema = z.discriminatedUnion('type', [
  z.strictObject({
    type: z.literal('basic'),
    basic: z.strictObject({
      user: text.regex(/^[^:]*$/, 'must not contain a colon'),
      pass: z.string().max(4_096),
    }),
  }),
  z.strictObject({
    type: z.literal('bearer'),
    bearer: z.strictObject({ key: text.regex(/^[\x21-\x7e]*$/, 'not a key') }),
  }),
])

const clusterSchema = z.strictObject({
  name: text,
  url: text,
  disabled: z.boolean().optional(),
  'default-for-create': z.boolean().optional(),
  'sync-group': text.optional(),
  auth: authSchema.optional(),
})

/**
 * The schema of `.waiter.json`: the original CLI's format, plus a cluster's `auth` and `bearer`. `metrics` and plug-in
 * names are accepted and ignored, so that old files work.
 */
export const configSchema = z.strictObject({
  http: z
    .strictObject({
      retries: z.int().min(0).optional(),
      'connect-timeout': z.number().positive().optional(),
      'read-timeout': z.number().positive().optional(),
      auth: authSchema.optional(),
    })
    .optional(),
  clusters: z.array(clusterSchema).max(100).optional(),
  'additional-clusters': z.array(clusterSchema).max(100).optional(),
  metrics: z.looseObject({}).optional(),
  plugins: z.looseObject({}).optional(),
  'http-adapter-factory': z.unknown().optional(),
  'http-session-factory': z.unknown().optional(),
  'get-kubectl-cmd': z.unknown().optional(),
})

export type ConfigFile = z.infer<typeof configSchema>
export type AuthSection = z.infer<typeof authSchema>
