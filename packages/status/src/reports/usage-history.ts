// The response body of `/history`. Keys are wire names, and times are ISO 8601.

/** The periods that `/history` offers. Each ends at present. */
export type HistoryPeriod = '1h' | '6h' | '24h' | '7d'

/** One value for each step, oldest first. Null means that the value is not known. */
export type HistoryColumn = readonly (number | null)[]

/** The meaning of each column, which the OpenAPI document shows. */
export const HISTORY_COLUMNS = {
  requests: 'The requests that ended, including errors.',
  errors: 'The requests with a status of 500 or above, a broken connection, a timeout, or no available instance.',
  refused: 'The errors in which the request never reached an instance.',
  'client-errors': 'The requests that an instance answered with a status from 400 to 499. They are not in `errors`.',
  // For several services, this is the figure of the worst one.
  waiting: 'The most requests that waited for one service at once.',
  'waiting-seconds': 'The time that all requests together waited for a slot.',
  'busy-seconds': 'The time that all requests together spent on instances.',
  'p50-ms': 'The median time from the grant of a slot to the end of the answer.',
  'p95-ms': 'The 95th percentile of that time.',
  'p99-ms': 'The 99th percentile of that time.',
  // This includes those that start, stop or are on standby.
  instances: 'The most instances at once.',
  'instance-seconds': 'The time that all instances together ran.',
  'cold-starts': 'The starts of a first instance for which a request waited.',
  'cold-start-seconds': 'The time that these starts took together.',
  // This figure compares with the parameter `mem`.
  mem: 'The mean memory of one instance in MiB.',
  'mem-peak': 'The highest memory of one instance in MiB.',
  // This figure compares with the parameter `cpus`.
  cpus: 'The mean number of cores that one instance used.',
  'cpu-wait-seconds': 'The time that the threads of all instances waited for a core. 0 where that cannot be measured.',
  'measured-seconds': 'The instance time for which `mem` and `cpus` were measured.',
} as const

/**
 * The figures of each step. All columns have the same length. Counts and times are 0 in a step without traffic, and
 * null before the record begins. Latencies are null without answers, and memory and CPU without a measurement.
 */
export type HistoryColumns = { readonly [Name in keyof typeof HISTORY_COLUMNS]: HistoryColumn }

/** A write of the token that led to another service. */
export interface DeploymentMark {
  readonly time: string
  /** The token's `version` parameter. */
  readonly version: string | null
  readonly 'service-id': string | null
}

/** The recorded past of a token across its versions, of one service, or of all services together. */
export interface UsageHistory {
  readonly period: HistoryPeriod
  /** The start of the first step. The last step contains `until`, so it is incomplete. */
  readonly start: string
  /** 10 for `1h`, 60 for `6h`, 300 for `24h`, and 1,800 for `7d`. */
  readonly 'step-secs': number
  readonly until: string
  readonly columns: HistoryColumns
  /** Each column over the whole period: a sum, a highest value, a mean or a quantile, as in a single step. */
  readonly totals: { readonly [Name in keyof HistoryColumns]: number | null }
  /** The deployments within the period, oldest first. Only the history of a token has any. */
  readonly deployments: readonly DeploymentMark[]
  /** The reasons why the history is incomplete. */
  readonly warnings: readonly string[]
}
