import { z } from 'zod'

const COLUMNS = {
  requests: 'The requests that ended, including errors.',
  errors: 'The requests with a status of 500 or above, a broken connection, a timeout, or no available instance.',
  refused: 'The errors in which the request never reached an instance.',
  'client-errors': 'The requests that an instance answered with a status from 400 to 499. They are not in `errors`.',
  waiting: 'The most requests that waited for one service at once.',
  'waiting-seconds': 'The time that all requests together waited for a slot.',
  'busy-seconds': 'The time that all requests together spent on instances.',
  'p50-ms': 'The median time from the grant of a slot to the end of the answer.',
  'p95-ms': 'The 95th percentile of that time.',
  'p99-ms': 'The 99th percentile of that time.',
  instances: 'The most instances at once.',
  'instance-seconds': 'The time that all instances together ran.',
  'cold-starts': 'The starts of a first instance for which a request waited.',
  'cold-start-seconds': 'The time that these starts took together.',
  mem: 'The mean memory of one instance in MiB.',
  'mem-peak': 'The highest memory of one instance in MiB.',
  cpus: 'The mean number of cores that one instance used.',
  'cpu-wait-seconds': 'The time that the threads of all instances waited for a core. 0 where that cannot be measured.',
  'measured-seconds': 'The instance time for which `mem` and `cpus` were measured.',
}

const columnsOf = (value: z.ZodType) =>
  z.strictObject(Object.fromEntries(Object.entries(COLUMNS).map(([name, text]) => [name, value.describe(text)])))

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
