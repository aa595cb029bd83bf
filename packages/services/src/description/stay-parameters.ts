import { isJsonObject } from '../values/json.ts'
import { listed } from '../values/map-checks.ts'
import { integerBetween, type ValueCheck } from '../values/value-checks.ts'
import { checkUrlPath } from './parameter-checks.ts'

const BUSY_SECS_DEFAULT = 3_600
const SESSION_IDLE_SECS_DEFAULT = 300
const SECS_PER_WEEK = 604_800

/** The settings that postpone the stop of an idle instance. */
export interface StayParameters {
  readonly 'busy-check': string | { readonly path: string; readonly 'max-secs'?: number }
  readonly 'keep-warm-secs': number
  readonly 'session-idle-secs': number
}

/** The path that tells whether an instance is busy, and the longest time for which a busy instance stays. */
export interface BusyCheck {
  readonly path: string
  readonly maxSecs: number
}

interface StayDeclaration {
  readonly check: ValueCheck
  readonly about: string
  readonly isOverridable?: true
}

const checkSeconds = integerBetween(1, SECS_PER_WEEK)

const checkBusyCheck: ValueCheck = (value, name) => {
  if (typeof value === 'string') return checkUrlPath(value, name)
  if (!isJsonObject(value)) return `${name} must be a path such as /busy, or a map with path and max-secs.`
  const { path, 'max-secs': maxSecs = BUSY_SECS_DEFAULT } = value
  const unknown = Object.keys(value).filter(key => key !== 'path' && key !== 'max-secs')
  if (unknown.length > 0) return `${name} takes only path and max-secs, not ${listed(unknown)}.`
  return checkUrlPath(path, `${name}.path`) ?? checkSeconds(maxSecs, `${name}.max-secs`)
}

export const STAY_DECLARATIONS: Readonly<Record<keyof StayParameters, StayDeclaration>> = {
  'busy-check': {
    check: checkBusyCheck,
    about: `A path, or \`{path, max-secs}\`. An idle instance stops only when it answers 2xx there, or after ${BUSY_SECS_DEFAULT} s.`,
  },
  'keep-warm-secs': {
    check: checkSeconds,
    isOverridable: true,
    about: 'The last instance stays at least so long after the last request. The scaling policy does not change.',
  },
  'session-idle-secs': {
    check: checkSeconds,
    isOverridable: true,
    about: `With \`affinity\`: an instance stays until its sessions have been idle for so long. Default: ${SESSION_IDLE_SECS_DEFAULT}.`,
  },
}

export function busyCheckOf({ 'busy-check': check }: Partial<StayParameters>): BusyCheck | undefined {
  if (check === undefined) return undefined
  if (typeof check === 'string') return { path: check, maxSecs: BUSY_SECS_DEFAULT }
  return { path: check.path, maxSecs: check['max-secs'] ?? BUSY_SECS_DEFAULT }
}

/** Returns for how long an idle session keeps its instance, or undefined if the service has no sessions. */
export function sessionIdleSecsOf(
  description: Partial<StayParameters> & { readonly affinity?: string },
): number | undefined {
  if (description.affinity === undefined) return undefined
  return description['session-idle-secs'] ?? SESSION_IDLE_SECS_DEFAULT
}
