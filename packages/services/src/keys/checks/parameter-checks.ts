import {
  integerBetween,
  nameText,
  numberWhere,
  oneOf,
  oneOfOrNull,
  TEXT_SCHEMA,
  withSchema,
} from '../../values/value-checks.ts'

/** The length limit for application, user and version names, which appear in headers and log lines. */
export const NAME_CHARS_MAX = 256
const PROTOS = ['http', 'https', 'h2', 'h2c'] as const

export const checkName = nameText(NAME_CHARS_MAX)
export const checkProto = oneOf(PROTOS)
export const checkProtoOrNull = oneOfOrNull(PROTOS)
export const checkPositive = numberWhere(value => value > 0, 'a positive number')
export const checkOpenFraction = numberWhere(value => value > 0 && value < 1, 'a number greater than 0 and less than 1')
export const checkInstanceCount = integerBetween(1, 2000)
export const checkPortIndex = integerBetween(0, 9)

export const checkCommandType = withSchema<string>(TEXT_SCHEMA, (value, name) => {
  const problem = checkName(value, name)
  if (problem !== undefined) return problem
  return value === 'shell' || value === 'docker' ? undefined : `Command type ${value} is not supported`
})

export const checkRelease = withSchema<string>(TEXT_SCHEMA, (value, name) => {
  if (typeof value === 'string' && /^sha256:[0-9a-f]{64}$/.test(value)) return undefined
  return `${name} must be sha256: and 64 hexadecimal digits in lower case. waiter deploy uploads a folder and sets it.`
})

const METRIC_GROUP = /^[a-z][a-z0-9]*(?:[_-][a-z0-9]+)*$/

export const checkMetricGroup = withSchema<string>(TEXT_SCHEMA, (value, name) => {
  const isValid = typeof value === 'string' && value.length >= 2 && value.length <= 32 && METRIC_GROUP.test(value)
  if (isValid) return undefined
  return `${name} must be 2 to 32 characters: lower-case letters and digits, first a letter, with single _ or - between.`
})

const HOST_CHARS_MAX = 255
const HOST = /^(?:[a-z0-9_](?:[a-z0-9_.-]*[a-z0-9_])?|\[[0-9a-f:.]+\])(?::\d{1,5})?$/i

/** Accepts a host name or address with an optional port, because the value is sent unchanged as a `Host` header. */
export const checkHost = withSchema<string>(TEXT_SCHEMA, (value, name) => {
  if (typeof value === 'string' && value.length <= HOST_CHARS_MAX && HOST.test(value)) return undefined
  return `${name} must be a host name or an address of at most ${HOST_CHARS_MAX} characters, and may have a port: localhost:8080.`
})

const URL_CHARS_MAX = 2048

/** Accepts a URL path. It goes into an HTTP request line, so it must not contain characters that end that line. */
export const checkUrlPath = withSchema<string>(TEXT_SCHEMA, (value, name) => {
  const isValid = typeof value === 'string' && value.length <= URL_CHARS_MAX && /^\/[\x21-\x7e]*$/.test(value)
  if (isValid) return undefined
  return `${name} must be a path: / and visible ASCII characters (percent-encode others), at most ${URL_CHARS_MAX}.`
})
