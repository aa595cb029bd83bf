import { compilePattern, type Pattern } from '@waiter/services'

/** What an identity provider says of a user, in a token or when it is asked. */
export type Claims = Readonly<Record<string, unknown>>

export interface UserNameRules {
  /** Claims that may name the user, the best one first. */
  readonly subjectKeys: readonly string[]
  /** The pattern that the name matches as a whole. */
  readonly subjectPattern: string
  /** Accept an `email` that the provider has not verified. */
  readonly isUnverifiedEmailTaken: boolean
}

export type UserName =
  | { readonly kind: 'named'; readonly principal: string }
  | {
      readonly kind: 'unnamed'
      readonly reason: string
      /** A claim is missing. The caller may retry with more claims. */
      readonly isIncomplete: boolean
    }

/** A name goes into headers and logs. */
const PRINCIPAL = /^[\x21-\x7e]{1,256}$/
/** Some providers write `email_verified` as text. */
const VERIFIED: ReadonlySet<unknown> = new Set([true, 'true'])

/** @throws RangeError for a pattern that is none; the configuration is checked before */
export function createUserNaming(rules: UserNameRules): (claims: Claims) => UserName {
  const pattern = compile(rules.subjectPattern)

  const readClaim = (claims: Claims, key: string): UserName => {
    const value = Object.hasOwn(claims, key) ? claims[key] : undefined
    if (value === undefined) return unnamed(`it has no \`${key}\``, true)
    if (typeof value !== 'string' || !PRINCIPAL.test(value) || !pattern.matches(value))
      return unnamed(`its \`${key}\` is not of the form that \`subject-regex\` wants`, false)
    if (key !== 'email' || rules.isUnverifiedEmailTaken || VERIFIED.has(claims['email_verified']))
      return { kind: 'named', principal: value }
    return unnamed('the provider does not say that the `email` is verified', claims['email_verified'] === undefined)
  }

  return claims => {
    const readings = rules.subjectKeys.map(key => readClaim(claims, key))
    const problems = readings.flatMap(reading => (reading.kind === 'unnamed' ? [reading] : []))
    return (
      readings.find(({ kind }) => kind === 'named') ??
      unnamed(
        problems.map(({ reason }) => reason).join(', and '),
        problems.some(({ isIncomplete }) => isIncomplete),
      )
    )
  }
}

function unnamed(reason: string, isIncomplete: boolean): UserName {
  return { kind: 'unnamed', reason, isIncomplete }
}

export function compile(source: string): Pattern {
  const pattern = compilePattern(source)
  if (!pattern.ok) throw new RangeError(`the pattern ${JSON.stringify(source)} ${pattern.error}`)
  return pattern.value
}
