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
 * The account with every privilege on a host. A principal such as `root@example.com`, which anyone could have, must not
 * get this name merely by losing its domain.
 */
const SUPERUSER = 'root'
/**
 * The wildcard that means every user in a service description. Stripping the domain from a principal such as
 * `*@example.com` must never produce it.
 */
const EVERY_USER = '*'

/**
 * Creates a function that maps a principal to a user name.
 *
 * @param domain the trusted domain, which is stripped from its users' names; other users keep their domain. If
 * undefined, every domain is stripped, unless the name would become root.
 */
export function createUserNames(domain: string | undefined): (principal: string) => string {
  const trusted = domain?.toLowerCase()
  const withoutDomain = (principal: string): string => {
    const at = principal.search(/[@/]/)
    if (at <= 0) return principal
    const name = principal.slice(0, at)
    if (name === EVERY_USER) return principal
    if (trusted === undefined) return name === SUPERUSER ? principal : name
    return principal.slice(at + 1).toLowerCase() === trusted ? name : principal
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
  const nameOf = createUserNames(domain)
  // Without a trusted domain, users of different domains may share a name, so compare whole principals.
  const identify = domain === undefined ? withDomainInLowerCase : nameOf
  const known = new Set(administrators.map(identify))
  const isAdministrator = (subject: string): boolean => known.has(identify(subject))
  return {
    nameOf,
    mayRunAs: (subject, user) => nameOf(subject) === user || isAdministrator(subject),
    mayChooseUser: (subject, user) =>
      nameOf(subject) === user ||
      (administratorsActForOthers && isAdministrator(subject) && namespaceOfUser(user) === undefined),
    mayManageToken: (subject, owner) => nameOf(subject) === owner || isAdministrator(subject),
    mayAdminister: isAdministrator,
  }
}

function withDomainInLowerCase(principal: string): string {
  const at = principal.search(/[@/]/)
  return at < 0 ? principal : principal.slice(0, at) + principal.slice(at).toLowerCase()
}
