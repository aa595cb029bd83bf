import { isJsonObject, ownValue } from '../../values/json.ts'
import { compilePattern } from '../../values/pattern.ts'
import { isTokenName } from '../../values/token-names.ts'
import { TEXT_LIST_SCHEMA, TEXT_SCHEMA, type ValueSchema, withSchema } from '../../values/value-checks.ts'

/** The list may still name tags that have ended. */
const TAG_NAMES_MAX = 100
const TAG = /^[a-z][a-z0-9-]{0,19}$/
const MAINTENANCE_CHARS_MAX = 512
export const CORS_RULES_MAX = 32
/** Enough for all keys of a token, with all entries of `env` and `metadata`. */
const DEPLOY_KEYS_MAX = 500
const DEPLOY_KEY_CHARS_MAX = 600

const MAINTENANCE_SCHEMA: ValueSchema = { type: 'object', required: ['message'], properties: { message: TEXT_SCHEMA } }

export const checkMaintenance = withSchema<{ readonly message: string }>(MAINTENANCE_SCHEMA, (value, name) => {
  const message = isJsonObject(value) ? ownValue(value, 'message') : undefined
  const isValid =
    isJsonObject(value) &&
    Object.keys(value).length === 1 &&
    typeof message === 'string' &&
    message.trim() !== '' &&
    message.length <= MAINTENANCE_CHARS_MAX
  return isValid
    ? undefined
    : `${name} must be a map with the single key message, a non-empty string of at most ${MAINTENANCE_CHARS_MAX} characters.`
})

export const checkDeployKeys = withSchema<readonly string[]>(TEXT_LIST_SCHEMA, (value, name) => {
  const isKey = (key: unknown): boolean => typeof key === 'string' && key.length <= DEPLOY_KEY_CHARS_MAX
  return Array.isArray(value) && value.length <= DEPLOY_KEYS_MAX && value.every(isKey)
    ? undefined
    : `${name} must be a list of at most ${DEPLOY_KEYS_MAX} strings, each of at most ${DEPLOY_KEY_CHARS_MAX} characters.`
})

export const checkDeployFindings = withSchema<Readonly<Record<string, readonly string[]>>>(
  { type: 'object', additionalProperties: TEXT_LIST_SCHEMA },
  (value, name) => {
    const isList = (names: unknown): boolean => checkDeployKeys(names, name) === undefined
    return isJsonObject(value) && isList(Object.keys(value)) && Object.values(value).every(isList)
      ? undefined
      : `${name} must be a map from the names of findings to lists of variables.`
  },
)

export const checkTagNames = withSchema<readonly string[]>(TEXT_LIST_SCHEMA, (value, name) =>
  Array.isArray(value) && value.length <= TAG_NAMES_MAX && value.every(one => typeof one === 'string' && TAG.test(one))
    ? undefined
    : `${name} must be a list of at most ${TAG_NAMES_MAX} tags, such as ["v1"].`,
)

const VERSION_NAMES_MAX = 100

export const checkVersionNames = withSchema<readonly string[]>(TEXT_LIST_SCHEMA, (value, name) =>
  Array.isArray(value) && value.length <= VERSION_NAMES_MAX && value.every(one => typeof one === 'string' && one !== '')
    ? undefined
    : `${name} must be a list of at most ${VERSION_NAMES_MAX} versions, or ["all"].`,
)

/** One rule of `cors-rules`: which origins may call which paths with which methods. Patterns match the whole text. */
export interface CorsRule {
  readonly 'origin-regex': string
  readonly 'target-path-regex'?: string
  readonly methods?: readonly string[]
  /** Lets the pages use their visitors' logins and cookies, and read the answers. */
  readonly credentials?: boolean
}

const CORS_RULE_KEYS = ['credentials', 'methods', 'origin-regex', 'target-path-regex']
const CORS_RULE_SCHEMA: ValueSchema = {
  type: 'object',
  required: ['origin-regex'],
  properties: {
    'origin-regex': TEXT_SCHEMA,
    'target-path-regex': TEXT_SCHEMA,
    methods: TEXT_LIST_SCHEMA,
    credentials: { type: 'boolean' },
  },
}

export const checkCorsRules = withSchema<readonly CorsRule[]>(
  { type: 'array', items: CORS_RULE_SCHEMA },
  (value, name) => {
    if (!Array.isArray(value)) return `${name} must be a list of rules.`
    if (value.length > CORS_RULES_MAX) return `${name} must have at most ${CORS_RULES_MAX} rules.`
    const problems = value.map((rule, index) => findCorsRuleProblem(rule, `${name}[${index}]`))
    const lines = problems.filter(problem => problem !== undefined)
    return lines.length > 0 ? lines.join('\n') : undefined
  },
)

function findCorsRuleProblem(rule: unknown, where: string): string | undefined {
  if (!isJsonObject(rule))
    return `${where} must be a map with origin-regex and optionally target-path-regex, methods and credentials.`
  const unknown = Object.keys(rule).find(key => !CORS_RULE_KEYS.includes(key))
  if (unknown !== undefined) return `${where} may only have the keys ${CORS_RULE_KEYS.join(', ')}.`
  const origin = findRegexProblem(ownValue(rule, 'origin-regex'), `${where}.origin-regex`)
  if (origin !== undefined) return origin
  const path = ownValue(rule, 'target-path-regex')
  const pathProblem = path === undefined ? undefined : findRegexProblem(path, `${where}.target-path-regex`)
  if (pathProblem !== undefined) return pathProblem
  if ('credentials' in rule && typeof rule['credentials'] !== 'boolean')
    return `${where}.credentials must be true or false.`
  const methods = ownValue(rule, 'methods')
  if (methods === undefined) return undefined
  const isValid =
    Array.isArray(methods) &&
    methods.length > 0 &&
    methods.length <= 32 &&
    methods.every(method => typeof method === 'string' && /^[A-Z]{1,32}$/.test(method))
  return isValid ? undefined : `${where}.methods must be a non-empty list of upper-case HTTP methods.`
}

function findRegexProblem(value: unknown, where: string): string | undefined {
  if (typeof value !== 'string' || value === '') return `${where} must be a regular expression.`
  const pattern = compilePattern(value)
  return pattern.ok ? undefined : `${where} is not a supported regular expression: it ${pattern.error}`
}

export const WAKES_MAX = 16

export const checkWakes = withSchema<readonly string[]>(TEXT_LIST_SCHEMA, (value, name) => {
  if (!Array.isArray(value) || value.length > WAKES_MAX)
    return `${name} must be a list of at most ${WAKES_MAX} names of tokens, such as ["shop-api"].`
  const index = value.findIndex(one => typeof one !== 'string' || !isTokenName(one))
  return index < 0 ? undefined : `${name}[${index}] must be the name of one token, such as "shop-api".`
})
