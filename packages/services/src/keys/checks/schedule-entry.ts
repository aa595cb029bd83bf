import { canonicalJson, type JsonObject } from '../../values/json.ts'
import { listOfMaps, textLike } from '../../values/list-checks.ts'
import { integerBetween, oneOf, withSchema } from '../../values/value-checks.ts'

export const SCHEDULE_ENTRIES_MAX = 10
export const CALL_TIMEOUT_SECS_MAX = 3_600
const CALL_TIMEOUT_SECS = 300
const WEEK_MINS = 10_080
const INSTANCES_MAX = 1_000

interface Timed {
  readonly cron: string
  /** The default is UTC. */
  readonly 'time-zone'?: string
}

/** An entry of `schedule` that keeps instances for `duration-mins` after each of its times. */
export interface WindowEntry extends Timed {
  readonly instances: number
  readonly 'duration-mins': number
}

/** An entry of `schedule` that calls a path at each of its times. */
export interface CallEntry extends Timed {
  readonly call: string
  readonly method?: 'GET' | 'POST'
  readonly 'timeout-secs'?: number
}

export type ScheduleEntry = WindowEntry | CallEntry

const checkEntries = listOfMaps({
  entriesMax: SCHEDULE_ENTRIES_MAX,
  example: '{"cron": "0 3 * * *", "call": "/jobs/nightly"}',
  keys: {
    cron: textLike(
      /^(?:@[a-z]+|[\w*,/#?+-]+(?: +[\w*,/#?+-]+){4})$/,
      128,
      'five fields (minute, hour, day of month, month, day of week), such as "30 8 * * MON-FRI"',
    ),
    'time-zone': textLike(/^[A-Za-z][\w/+-]*$/, 64, 'the name of a time zone, such as Europe/Berlin'),
    instances: integerBetween(1, INSTANCES_MAX),
    'duration-mins': integerBetween(1, WEEK_MINS),
    call: textLike(/^\/(?![/\\])[!"$-~]*$/, 512, 'a percent-encoded path of the service, such as /jobs/nightly'),
    method: oneOf(['GET', 'POST']),
    'timeout-secs': integerBetween(1, CALL_TIMEOUT_SECS_MAX),
  },
  required: ['cron'],
  checkEntry,
})

/** Checks the form of `schedule`. The meaning of expressions and zones needs `croner`: see `findCronProblems`. */
export const checkSchedule = withSchema<readonly ScheduleEntry[]>(checkEntries.schema, (value, name) => {
  const problem = checkEntries(value, name)
  if (problem !== undefined) return problem
  const keys = (value as readonly ScheduleEntry[]).map(keyOfEntry)
  const repeated = keys.findIndex((key, index) => keys.indexOf(key) < index)
  return repeated < 0 ? undefined : `${name}[${repeated}] repeats an earlier entry.`
})

function checkEntry(entry: JsonObject, where: string): string | undefined {
  const has = (key: string): boolean => entry[key] !== undefined
  if (!has('cron')) return `${where} must have cron.`
  if (has('call') === has('instances')) return `${where} must have either call, or instances and duration-mins.`
  if (has('call')) return has('duration-mins') ? `${where} has call, so it cannot have duration-mins.` : undefined
  if (has('method') || has('timeout-secs')) return `${where} has instances, so it cannot have method or timeout-secs.`
  return has('duration-mins') ? undefined : `${where} must have duration-mins: how long the instances stay.`
}

/** Identifies an entry across writes of its token. A call with another timeout is still the same call. */
export function keyOfEntry(entry: ScheduleEntry): string {
  const action = 'call' in entry ? [methodOf(entry), entry.call] : [entry.instances, entry['duration-mins']]
  return canonicalJson([entry.cron, zoneOf(entry), ...action])
}

export function zoneOf(entry: ScheduleEntry): string {
  return entry['time-zone'] ?? 'UTC'
}

export function methodOf({ method = 'POST' }: CallEntry): string {
  return method
}

/** Returns how long a call may take, including its wait for an instance. */
export function timeoutMsOf(entry: CallEntry): number {
  return (entry['timeout-secs'] ?? CALL_TIMEOUT_SECS) * 1_000
}
