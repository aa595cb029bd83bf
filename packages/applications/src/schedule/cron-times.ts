import { attempt, type Millis } from '@waiter/base'
import { formatIsoTime, type ScheduleEntry, zoneOf } from '@waiter/services'
import { Cron } from 'croner'

/** The last minute, hour, day of month, month and day of week. */
const LAST_VALUES = [59, 23, 31, 12, 6]

/** Returns the first time of an entry after a moment, or `Infinity` if there is none. */
export type NextTime = (afterMs: Millis) => Millis

/**
 * Parses an entry's expression. Do not keep the result, because `croner` holds about 80 kB for each expression.
 *
 * @throws if the expression or the zone is invalid
 */
export function timesOf(entry: ScheduleEntry): NextTime {
  // `croner` caches a formatter for each spelling of a zone without a limit, so it gets only one spelling.
  const timezone = zoneOf(entry).toLowerCase()
  // With this rule, daylight saving time treats a list of hours like a single hour, as Vixie cron does.
  const cron = new Cron(closeRanges(entry.cron), { timezone, mode: '5-part', fixedTimeRule: 'no-wildcard' })
  return afterMs => cron.nextRun(formatIsoTime(Math.floor(afterMs)))?.getTime() ?? Number.POSITIVE_INFINITY
}

/** Returns a sentence for each entry whose zone is unknown, or whose expression is invalid or names no time. */
export function findCronProblems(schedule: readonly ScheduleEntry[], nowMs: Millis): readonly string[] {
  return schedule.flatMap((entry, index) => {
    const where = `schedule[${index}]`
    if (!isZone(zoneOf(entry)))
      return `${where}.time-zone: ${zoneOf(entry)} is unknown. Use a name of the IANA database, such as Europe/Berlin or UTC.`
    try {
      return Number.isFinite(timesOf(entry)(nowMs))
        ? []
        : `${where}.cron: "${entry.cron}" names a day that never comes.`
    } catch (error) {
      const cause = String((error as Error).message).replace(/^CronPattern: |\.$/g, '')
      return `${where}.cron: "${entry.cron}" is invalid: ${cause}. The fields are minute, hour, day of month, month and day of week.`
    }
  })
}

/** Reads `5/15` as `5-59/15`, as Kubernetes does. */
function closeRanges(cron: string): string {
  const close = (field: string, at: number): string => field.replaceAll(/(?<=^|,)(\w+)\//g, `$1-${LAST_VALUES[at]}/`)
  return cron.split(/ +/).map(close).join(' ')
}

function isZone(timeZone: string): boolean {
  return attempt(() => new Intl.DateTimeFormat('en-US', { timeZone })) !== undefined
}
