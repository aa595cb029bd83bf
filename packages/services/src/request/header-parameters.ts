import { err, ok, type Result } from '@waiter/base'
import { findParameter } from '../model/parameters.ts'
import { isJsonObject, type JsonLimits, parseLimitedJson } from '../values/json.ts'
import { isDescriptionHeader, type WaiterHeaders } from './waiter-headers.ts'

/**
 * A request's description headers as parameters, not yet validated. The maps have no prototype, because their keys are
 * untrusted.
 */
export interface HeaderParameters {
  /** Service parameters by wire name, `env` and `metadata` as maps. */
  readonly parameters: Readonly<Record<string, unknown>>
  /** Values of `x-waiter-param-*` by upper-case name. */
  readonly params: Readonly<Record<string, string>>
  /** True if the request has any description header, including `param-*`. */
  readonly isPresent: boolean
}

/** The maximum number of description headers in one request. */
export const DESCRIPTION_HEADERS_MAX = 256
export const HEADER_JSON_LIMITS: JsonLimits = { charsMax: 16_384, depthMax: 4, itemsMax: 512 }

/**
 * Converts Waiter headers to parameters. Text parameters are used unchanged, and others are parsed as JSON. Invalid
 * JSON stays text and fails validation later, with the parameter's own message.
 *
 * @returns an error message for the user if there are too many headers
 */
export function readHeaderParameters(headers: WaiterHeaders): Result<HeaderParameters, string> {
  const parameters: Record<string, unknown> = Object.create(null)
  const env: Record<string, unknown> = Object.create(null)
  const metadata: Record<string, unknown> = Object.create(null)
  const params: Record<string, string> = Object.create(null)
  let count = 0
  // A request that describes a service must be refused if it asks for a private one, and not get an open one.
  const describes = [...headers.keys()].some(isDescriptionHeader)
  for (const [name, value] of headers) {
    if (!(isDescriptionHeader(name) || (describes && findParameter(name)?.makesPrivate))) continue
    count++
    if (name.startsWith('env-')) env[name.slice('env-'.length).toUpperCase()] = value
    else if (name.startsWith('param-')) params[name.slice('param-'.length).toUpperCase()] = value
    else if (name.startsWith('metadata-')) metadata[name.slice('metadata-'.length)] = value
    else if (value.length > HEADER_JSON_LIMITS.charsMax && findParameter(name)?.isTextHeader !== true) {
      return err(`x-waiter-${name} can have at most ${HEADER_JSON_LIMITS.charsMax} characters, not ${value.length}.`)
    } else parameters[name] = readValue(name, value)
  }
  if (count > DESCRIPTION_HEADERS_MAX) {
    return err(`A request can have at most ${DESCRIPTION_HEADERS_MAX} headers that describe a service, not ${count}.`)
  }
  addMap(parameters, 'env', env)
  addMap(parameters, 'metadata', metadata)
  return ok({ parameters, params, isPresent: count > 0 })
}

function readValue(name: string, value: string): unknown {
  if (name === 'allowed-params') {
    return value
      .split(',')
      .map(item => item.trim())
      .filter(item => item !== '')
  }
  if (findParameter(name)?.isTextHeader === true) return value
  const parsed = parseLimitedJson(value, HEADER_JSON_LIMITS)
  return parsed.ok ? parsed.value : value
}

/**
 * Merges single-entry headers into `env` or `metadata`. They override the map in `x-waiter-env` or `x-waiter-metadata`.
 */
function addMap(parameters: Record<string, unknown>, name: 'env' | 'metadata', entries: Record<string, unknown>): void {
  if (Object.keys(entries).length === 0) return
  const whole = parameters[name]
  if (whole !== undefined && !isJsonObject(whole)) return
  parameters[name] = Object.assign(Object.create(null), whole, entries)
}
