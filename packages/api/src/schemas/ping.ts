import { z } from 'zod'
import { descriptionSchema } from './service.ts'

export const FOR_OWNER =
  "For administrators. If the token has no `run-as-user`, its service runs as the token's owner instead of the caller."
export const startedForSchema: z.ZodType = z
  .string()
  .optional()
  .describe("The user whom `for-owner` has chosen in the caller's place.")

/** The response of `/waiter-ping`. */
export const pingSchema: z.ZodType = z.strictObject({
  'ping-response': z.strictObject({
    result: z.enum(['received-response', 'timed-out', 'descriptor-error', 'waiter-response', 'ping-internal-error']),
    status: z.int(),
    body: z.string(),
    headers: z.record(z.string(), z.string()),
    instance: z.strictObject({ id: z.string(), host: z.string(), port: z.int() }).optional(),
    message: z
      .string()
      .optional()
      .meta({ description: 'Of an error of Waiter itself: its message. `body` has the whole error as JSON.' }),
    details: z
      .looseObject({})
      .optional()
      .meta({ description: 'Of an answer of Waiter itself: what is known of the service, as in its error answers.' }),
  }),
  'service-description': descriptionSchema.nullable(),
  'service-state': z.union([
    z.strictObject({
      'exists?': z.boolean(),
      'healthy?': z.boolean(),
      'service-id': z.string().nullable(),
      status: z.enum(['Failing', 'Inactive', 'Starting', 'Running']),
    }),
    z.strictObject({ result: z.literal('excluded'), 'service-id': z.string() }),
  ]),
  'started-for': startedForSchema,
})
