import { namespaceOfUser } from '../tokens/object-names.ts'

/**
 * Decides what each user may do. A subject is a principal (`alice@example.com`) or a user name as tokens spell it
 * (`alice`). Owners and run-as users are user names.
 */
export interface Entitlements {
  /** Returns the user name by which descriptions and tokens refer to a subject. */
  nameOf(subject: string): string
  /** May `subject` start processes as `user`? */
  mayRunAs(subject: string, user: string): boolean
  /** May `subject` choose `user` as the owner of a new token, or as `run-as-user`? */
  mayChooseUser(subject: string, user: string): boolean
  /** May `subject` change tokens of `owner`? */
  mayManageToken(subject: string, owner: string): boolean
  mayAdminister(subject: string): boolean
}

/**
 * The wildcard that means every user in a service description. Stripping the domain from a principal such as
 * `*@example.com` must never produce it.
 */
const EVERY_USER = '*'

/** No login has a principal with this character. */
const SERVICE_MARK = '\0'

/** Returns the subject as whom the services of an owner call others. It manages nothing, and is no administrator. */
export function subjectOfServices(owner: string): string {
  return SERVICE_MARK + owner
}

/** Returns what follows the first `@` or `/` of a principal, in lower case, or undefined if it has no such part. */
export function domainOf(principal: string): string | undefined {
  const at = principal.search(/[@/]/)
  return at <= 0 ? undefined : principal.slice(at + 1).toLowerCase()
}

/**
 * Creates a function that maps a principal to a user name.
 *
 * @param domain the trusted domain, which is stripped from its users' names; all other users keep their domain
 */
export function createUserNames(domain: string | undefined): (principal: string) => string {
  const trusted = domain?.toLowerCase()
  const withoutDomain = (principal: string): string => {
    if (trusted === undefined || domainOf(principal) !== trusted) return principal
    const name = principal.slice(0, principal.search(/[@/]/))
    return name === EVERY_USER ? principal : name
  }
  // A login never gets the name of a namespace's user, even if the configuration gives it to an API key.
  return principal => (namespaceOfUser(principal) === undefined ? withoutDomain(principal) : `login:${principal}`)
}

/**
 * Creates entitlements in which users manage and run only their own services, and administrators manage and start
 * everybody's.
 *
 * @param administrators principals; an entry without a domain also matches that name in the trusted domain
 */
export function createSimpleEntitlements(
  administrators: readonly string[] = [],
  domain?: string,
  { administratorsActForOthers = false }: { readonly administratorsActForOthers?: boolean } = {},
): Entitlements {
  const nameOfLogin = createUserNames(domain)
  const isService = (subject: string): boolean => subject.startsWith(SERVICE_MARK)
  const nameOf = (subject: string): string => (isService(subject) ? subject.slice(1) : nameOfLogin(subject))
  const identify = domain === undefined ? withDomainInLowerCase : nameOfLogin
  const known = new Set(administrators.map(identify))
  const isAdministrator = (subject: string): boolean => !isService(subject) && known.has(identify(subject))
  return {
    nameOf,
    mayRunAs: (subject, user) => nameOf(subject) === user || isAdministrator(subject),
    mayChooseUser: (subject, user) =>
      nameOf(subject) === user ||
      (administratorsActForOthers && isAdministrator(subject) && namespaceOfUser(user) === undefined),
    mayManageToken: (subject, owner) => (!isService(subject) && nameOf(subject) === owner) || isAdministrator(subject),
    mayAdminister: isAdministrator,
  }
}

function withDomainInLowerCase(principal: string): string {
  const at = principal.search(/[@/]/)
  return at < 0 ? principal : principal.slice(0, at) + principal.slice(at).toLowerCase()
}
