// The response body of `/history`. Keys are wire names, and times are ISO 8601.

/** The periods that `/history` offers. Each ends at present. */
export type HistoryPeriod = '1h' | '6h' | '24h' | '7d'

/** One value for each step, oldest first. Null means that the value is not known. */
export type HistoryColumn = readonly (number | null)[]

/**
 * The figures of each step. All columns have the same length. Counts and times are 0 in a step without traffic, and
 * null before the record begins. Latencies are null without answers, and memory and CPU without a measurement.
 */
export interface HistoryColumns {
  /** The requests that ended, including errors. */
  readonly requests: HistoryColumn
  /** The requests with a status of 500 or above, a broken connection, a timeout, or no available instance. */
  readonly errors: HistoryColumn
  /** The errors in which the request never reached an instance. */
  readonly refused: HistoryColumn
  /** The requests that an instance answered with a status from 400 to 499. They are not in `errors`. */
  readonly 'client-errors': HistoryColumn
  /** The highest number of requests that waited for a slot at once. For several services, that of the worst one. */
  readonly waiting: HistoryColumn
  /** The time that all requests together waited for a slot. */
  readonly 'waiting-seconds': HistoryColumn
  /** The time that all requests together spent on instances. */
  readonly 'busy-seconds': HistoryColumn
  /** Latencies run from the grant of a slot to the end of the answer. */
  readonly 'p50-ms': HistoryColumn
  readonly 'p95-ms': HistoryColumn
  readonly 'p99-ms': HistoryColumn
  /** The highest number of instances, including those that start, stop or are on standby. */
  readonly instances: HistoryColumn
  /** The time that all instances together ran. */
  readonly 'instance-seconds': HistoryColumn
  /** The starts of a first instance for which a request waited. */
  readonly 'cold-starts': HistoryColumn
  /** The time that these starts took together. */
  readonly 'cold-start-seconds': HistoryColumn
  /** The mean memory of one instance in MiB, which compares with the parameter `mem`. */
  readonly mem: HistoryColumn
  /** The highest memory of one instance in MiB. */
  readonly 'mem-peak': HistoryColumn
  /** The mean number of cores that one instance used, which compares with the parameter `cpus`. */
  readonly cpus: HistoryColumn
  /** The time that the threads of all instances waited for a core. It is 0 where that cannot be measured. */
  readonly 'cpu-wait-seconds': HistoryColumn
  /** The part of the instance time for which `mem` and `cpus` were measured. */
  readonly 'measured-seconds': HistoryColumn
}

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
