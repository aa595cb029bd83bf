// Waiter stops an instance that has no requests. Only the code can tell that it still has work to do then.
import type { JsonObject } from '@waiter/documents'
import { APP_FILE } from '../app-file.ts'
import { refusal } from '../errors.ts'
import type { Need } from './need.ts'

/** A second instance would run each job again. */
const TIMERS = { work: 'unasked', commonState: 'its schedule' } as const
const KEEP_WARM_SECS = 900
/** The most that the key allows. A server without open tasks exits at once. */
const GRACE_SECS = 300

/** A dependency counts only if the code of the server uses it. */
export const BACKGROUND_NEEDS: readonly Need[] = [
  { package: /^node-(?:cron|schedule)$/, code: /["']node-(?:cron|schedule)["']/, ...TIMERS },
  { package: /^(?:cron|croner)$/, code: /\bnew CronJob\(|\bCronJob\.from\(|\bCron\(/, ...TIMERS },
  { package: /^@nestjs\/schedule$/, code: /@(?:Cron|Interval)\(/, ...TIMERS },
  { package: /^(?:toad-scheduler|@fastify\/schedule|bree)$/, code: /\.add\w+Job\(|\bnew Bree\(/, ...TIMERS },
  // A `BlockingScheduler` belongs to a program of its own.
  { package: /^(?:\w+-)?apscheduler$/, code: /\b(?:(?:Background|AsyncIO|Gevent)|AP)Scheduler\(/, ...TIMERS },
  { package: /^schedule$/, code: /^(?=.*\brun_pending\().*\bThread\(/s, ...TIMERS },
  { package: /^fastapi-util(?:s|ities)$/, code: /@repeat_(?:every|at)\(/, ...TIMERS },
  { name: 'Spring', cmd: /\bjava /, code: /@Scheduled\(/, ...TIMERS },
  { name: 'cron', file: /^go\.mod$/, code: /"github\.com\/(?:robfig\/cron|go-co-op\/gocron)\b/, ...TIMERS },
  { name: 'rufus-scheduler', file: /^Gemfile$/, code: /\bRufus::Scheduler\.(?:new|singleton|s)\b/, ...TIMERS },
  { package: /^agenda$/, code: /\bagenda\.start\(/, work: 'unasked' },
  { package: /^bullmq$/, code: /\bnew Worker\b/, work: 'unasked' },
  { package: /^(?:fastapi|starlette)$/, code: /\.add_task\(|\bBackgroundTask\(/, work: 'awaited' },
  { package: /^next$/, code: /\{[^{}]{0,200}\bafter\b[^{}]{0,200}\} from ["']next\/server["']/, work: 'awaited' },
  { package: /^(?:flask|django|fastapi)$/, code: /\bThread\(\s*target=|\basyncio\.create_task\(/, work: 'detached' },
  { package: /^flask-executor$/, work: 'detached' },
  { name: 'Spring', cmd: /\bjava /, code: /@Async\b/, work: 'detached' },
]

export interface ChosenDefaults {
  readonly defaults?: JsonObject
  readonly notes: readonly string[]
}

/**
 * Chooses the keys with which an application's own work gets done, unless its owner has chosen some.
 *
 * @param isSingle true if requests wait while an instance stops
 */
export function keepWork(needs: readonly Need[], keys: JsonObject, isSingle: boolean): ChosenDefaults {
  const staysOn = keys['always-on'] === true || keys['idle-timeout-mins'] === 0
  const unasked = needs.find(({ work }) => work === 'unasked')
  if (unasked !== undefined && !staysOn && (keys['always-on'] ?? keys['schedule']) === undefined)
    return keepRunning(unasked, keys)
  const later = needs.find(({ work }) => work === 'awaited' || work === 'detached')
  // A key of the token would override what its profile has chosen.
  if (later === undefined || (keys['busy-check'] ?? keys['profile']) !== undefined) return { notes: [] }
  const grace = later.work === 'awaited' && !isSingle && { 'termination-grace-period-secs': GRACE_SECS }
  if (staysOn || keys['keep-warm-secs'] !== undefined) return { defaults: { ...grace }, notes: [] }
  return {
    defaults: { ...grace, 'keep-warm-secs': KEEP_WARM_SECS },
    notes: [`The application works on after a response, so the default is keep-warm-secs: ${KEEP_WARM_SECS}.`],
  }
}

function keepRunning({ name }: Need, keys: JsonObject): ChosenDefaults {
  const reason = `${name} runs jobs only while an instance runs`
  if (keys['run-as-user'] === '*')
    throw refusal(
      `${reason}, and a service of each caller cannot start without a request. Name a run-as-user. Or, to let the jobs sleep with the service, write in ${APP_FILE}:\n  always-on: false`,
    )
  return {
    defaults: { 'always-on': true },
    notes: [`${reason}, so the default is always-on: true. To let it sleep, write always-on: false in ${APP_FILE}.`],
  }
}
