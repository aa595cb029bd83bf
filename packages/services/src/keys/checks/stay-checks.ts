import { isJsonObject } from '../../values/json.ts'
import { integerBetween, type ValueSchema, withSchema } from '../../values/value-checks.ts'
import { listed } from './map-checks.ts'
import { checkUrlPath } from './parameter-checks.ts'

export const BUSY_SECS_DEFAULT = 3_600
export const SESSION_IDLE_SECS_DEFAULT = 300
const SECS_PER_WEEK = 604_800

type BusyCheckValue = string | { readonly path: string; readonly 'max-secs'?: number }

export const checkStaySecs = integerBetween(1, SECS_PER_WEEK)

const BUSY_CHECK_SCHEMA: ValueSchema = {
  type: ['string', 'object'],
  required: ['path'],
  properties: { path: checkUrlPath.schema, 'max-secs': checkStaySecs.schema },
}

export const checkBusyCheck = withSchema<BusyCheckValue>(BUSY_CHECK_SCHEMA, (value, name) => {
  if (typeof value === 'string') return checkUrlPath(value, name)
  if (!isJsonObject(value)) return `${name} must be a path such as /busy, or a map with path and max-secs.`
  const { path, 'max-secs': maxSecs = BUSY_SECS_DEFAULT } = value
  const unknown = Object.keys(value).filter(key => key !== 'path' && key !== 'max-secs')
  if (unknown.length > 0) return `${name} takes only path and max-secs, not ${listed(unknown)}.`
  return checkUrlPath(path, `${name}.path`) ?? checkStaySecs(maxSecs, `${name}.max-secs`)
})
