import { HISTORY_COLUMNS } from '@waiter/status/usage-history'
import { z } from 'zod'

const columnsOf = (value: z.ZodType) =>
  z.strictObject(
    Object.fromEntries(Object.entries(HISTORY_COLUMNS).map(([name, text]) => [name, value.describe(text)])),
  )

export const usageHistorySchema: z.ZodType = z.lazy(() =>
  z.strictObject({
    period: z.string(),
    start: z.string().describe('The start of the first step.'),
    'step-secs': z.number(),
    until: z.string().describe('A time within the last step, which is incomplete.'),
    columns: columnsOf(z.array(z.number().nullable())).describe(
      'Oldest first. Null means that the value is not known.',
    ),
    totals: columnsOf(z.number().nullable()).describe('Each column over the whole period.'),
    deployments: z
      .array(z.strictObject({ time: z.string(), version: z.string().nullable(), 'service-id': z.string().nullable() }))
      .describe('The writes that led to another service. Empty unless a single token is asked for.'),
    warnings: z.array(z.string()),
  }),
)
