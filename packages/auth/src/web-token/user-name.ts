import { compilePattern, domainOf, type Pattern, patternOfDomains } from '@waiter/services'

/** A user's claims, from a token or from the UserInfo endpoint. */
export type Claims = Readonly<Record<string, unknown>>

export interface UserNameRules {
  /** The claims that may contain the user name, in order of preference. */
  readonly subjectKeys: readonly string[]
  /** The pattern that the whole user name must match. */
  readonly subjectPattern: string
  /**
   * A user name that matches this pattern is preferred, even if it comes from a claim that is later in `subjectKeys`.
   */
  readonly preferredSubjectPattern?: string | undefined
  /** If this is given, the users of all other domains are refused. */
  readonly onlyDomain?: string | undefined
  /** Accept an `email` that the provider has not verified. */
  readonly isUnverifiedEmailTaken: boolean
}

export type UserName =
  | { readonly kind: 'named'; readonly principal: string }
  | {
      readonly kind: 'unnamed'
      readonly reason: string
      /**
       * True if a claim is missing, so that a retry with more claims, such as those from the UserInfo endpoint, may
       * succeed.
       */
      readonly isIncomplete: boolean
    }

export type UserNaming = (claims: Claims) => UserName

/** User names are restricted because they appear in headers and logs. A lone `*` would mean every user. */
const PRINCIPAL = /^(?!\*$)[\x21-\x7e]{1,256}$/
/** Some providers send `email_verified` as a string. */
const VERIFIED: ReadonlySet<unknown> = new Set([true, 'true'])

/**
 * Returns the ways to name a user, in the order in which to try them.
 *
 * @throws RangeError for an invalid pattern; the configuration is checked before
 */
export function createUserNamings(rules: UserNameRules): readonly UserNaming[] {
  const patterns = [rules.preferredSubjectPattern ?? [], rules.subjectPattern].flat()
  return patterns.map(source => createUserNaming(rules, compile(source)))
}

function createUserNaming(rules: UserNameRules, pattern: Pattern): UserNaming {
  const readClaim = (claims: Claims, key: string): UserName => {
    const value = Object.hasOwn(claims, key) ? claims[key] : undefined
    if (value === undefined || value === null) return unnamed(`it has no \`${key}\``, true)
    if (typeof value !== 'string' || !PRINCIPAL.test(value) || !pattern.matches(value))
      return unnamed(`its \`${key}\` is not of the form that \`subject-regex\` wants`, false)
    if (key !== 'email' || rules.isUnverifiedEmailTaken || VERIFIED.has(claims['email_verified']))
      return { kind: 'named', principal: value }
    return unnamed('the provider does not say that the `email` is verified', claims['email_verified'] === undefined)
  }

  return claims => {
    const readings = rules.subjectKeys.map(key => readClaim(claims, key))
    const problems = readings.flatMap(reading => (reading.kind === 'unnamed' ? [reading] : []))
    const named = readings.find(reading => reading.kind === 'named')
    if (named !== undefined) return refuseGuest(named.principal, rules) ?? named
    return unnamed(
      problems.map(({ reason }) => reason).join(', and '),
      problems.some(({ isIncomplete }) => isIncomplete),
    )
  }
}

function refuseGuest(principal: string, { onlyDomain }: UserNameRules): UserName | undefined {
  if (onlyDomain === undefined || domainOf(principal) === onlyDomain.toLowerCase()) return undefined
  const domain = principal.slice(principal.indexOf('@') + 1)
  const line = `subject-regex: ${patternOfDomains([onlyDomain, domain])}`
  const advice = `To let the users of ${domain} log in and run commands, add "${line}" under authenticator-config.jwt`
  return unnamed(`only the users of ${onlyDomain} may log in. ${advice}`, false)
}

function unnamed(reason: string, isIncomplete: boolean): UserName {
  return { kind: 'unnamed', reason, isIncomplete }
}

export function compile(source: string): Pattern {
  const pattern = compilePattern(source)
  if (!pattern.ok) throw new RangeError(`the pattern ${JSON.stringify(source)} ${pattern.error}`)
  return pattern.value
}
