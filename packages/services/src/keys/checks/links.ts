import { isJsonObject } from '../../values/json.ts'
import { isTokenName } from '../../values/token-names.ts'
import { TEXT_MAP_SCHEMA, withSchema } from '../../values/value-checks.ts'
import { isEnvName, isReservedEnvName, listed } from './map-checks.ts'

export const LINKS_MAX = 16
/** Waiter's hosts give these variables values of their own, or read them. Shells drop names with a dot. */
const OWN_VARIABLE = /^(?:HOME|HOST|PATH|PORT|BASH_ENV|WAITER_.*|.*\..*)$/

export const checkLinks = withSchema<Readonly<Record<string, string>>>(TEXT_MAP_SCHEMA, (value, name) => {
  if (!isJsonObject(value) || Object.keys(value).length > LINKS_MAX)
    return `${name} must be a map of at most ${LINKS_MAX} variables to tokens, such as {"API_URL": "shop-api"}.`
  const variables = Object.keys(value)
  const unfit = variables.filter(one => !isEnvName(one) || isReservedEnvName(one) || OWN_VARIABLE.test(one))
  if (unfit.length > 0) return `${name} cannot set ${listed(unfit)}. Choose the name of a variable such as API_URL.`
  const bad = variables.filter(one => typeof value[one] !== 'string' || !isTokenName(value[one]))
  if (bad.length === 0) return undefined
  return `${name} must give ${listed(bad)} the name of a token, such as "shop-api", or "shop-api---v1" for its tag v1.`
})
