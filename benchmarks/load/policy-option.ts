import { POLICIES, type PolicyName } from '@waiter/scaling'

/** Checks the value of `--policy`. */
export function policyOf(name: string): PolicyName {
  if (Object.hasOwn(POLICIES, name)) return name as PolicyName
  throw new Error(`--policy must be one of ${Object.keys(POLICIES).join(', ')}`)
}
