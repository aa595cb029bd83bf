import { err, ok, type Result } from '@waiter/base'
import { clusterHostsOf, findClusterToken, readNamespacedHost } from '../hosts/cluster-names.ts'
import type { HostClaim } from '../hosts/host-claims.ts'
import type { OwnedName } from '../hosts/name-conflict.ts'
import { formatHostEntry, type HostEntry, hostEntriesOf, isWildcard } from '../keys/checks/host-entry.ts'
import type { TokenError } from '../model/token.ts'
import { isOwnHostName } from '../tokens/host-token.ts'
import { namespaceOfUser, objectNameOf, objectTokenName } from '../tokens/object-names.ts'
import { tokenError } from '../tokens/token-name.ts'
import { foldHost } from '../values/host-names.ts'
import type { TokenAuthorizationInput } from './token-authorization.ts'

/** The look-ups by which a write finds out who has a host name. */
export interface HostLookup {
  /** Finds the entries in the `hosts` of live tokens that share a host with a name or a wildcard. */
  readonly findOverlaps: (name: string) => readonly HostClaim[]
  /** Finds the live tokens whose own names, or short DNS names, could share a host with a name. */
  readonly findNamed: (name: string) => readonly OwnedName[]
  /** Returns the token that has a name as the address of one of its versions. */
  readonly findVersionHolder?: (name: string) => string | undefined
  /** The namespaces from which objects are read. Each owns the names below it. */
  readonly objectNamespaces?: readonly string[]
}

export interface HostOwnershipInput extends HostLookup, Omit<TokenAuthorizationInput, 'countLiveTokens'> {}

/**
 * Checks that a write gives no host name to a second owner. Only the entries that the write adds are checked, or all of
 * them if the owner changes, so that a later write by somebody else never blocks a deployment.
 *
 * @returns warnings about entries that have no effect, or the refusal
 */
export function checkHostOwnership(input: HostOwnershipInput): Result<readonly string[], TokenError> {
  const { live, owner, edited } = input
  const isSameOwner = live?.owner === owner
  const held = isSameOwner ? hostEntriesOf(live) : []
  const added = hostEntriesOf(edited).filter(entry => !held.some(other => isSameEntry(entry, other)))
  // Writes in admin mode copy existing tokens, so their names are exempt. Such a name then wins over `hosts`.
  const nameRefusal =
    isSameOwner || input.isAdminMode
      ? undefined
      : (refuseTokenName(input) ??
        refuseVersionAddress(input.token, input) ??
        refuseTakenDnsName(input) ??
        refuseForeignDnsName(input.token, input) ??
        refuseForeignNamespace(input.token, input))
  if (nameRefusal !== undefined) return err(nameRefusal)
  for (const entry of added) {
    const refusal =
      refuseReserved(entry, input) ??
      refuseWildcard(entry, held, input) ??
      refuseOverlap(entry, input) ??
      refuseVersionAddress(entry.name, input) ??
      refuseForeignDnsName(entry.name, input) ??
      refuseForeignNamespace(entry.name, input)
    if (refusal !== undefined) return err(refusal)
  }
  return ok(added.flatMap(entry => warnIfHidden(entry, input)))
}

function isSameEntry(a: HostEntry, b: HostEntry): boolean {
  return a.name === b.name && a.prefix === b.prefix
}

/**
 * Returns true if the written token may share a host with another token. Both must have one owner, and the requester
 * must act for that owner. Otherwise anybody could take a path of a host by handing a token over to the host's owner.
 */
function mayShare(other: OwnedName, { token, owner, requester, entitlements }: HostOwnershipInput): boolean {
  return other.token === token || (other.owner === owner && entitlements.mayManageToken(requester, owner))
}

/** Refuses a token whose own name would take a host away from another owner. */
function refuseTokenName(input: HostOwnershipInput): TokenError | undefined {
  const { token, live } = input
  // An existing token may be older than a wildcard that matches its name, and keeps that name under any owner.
  const claim = input.findOverlaps(token).find(one => !mayShare(one, input) && !(live && isWildcard(one.name)))
  if (claim === undefined) return undefined
  const advice = live === undefined ? 'Choose another name.' : 'Remove that entry before you change the owner.'
  return tokenError(
    403,
    `The name ${token} is taken: the token ${claim.token} of another owner has ${formatHostEntry(claim)} in its hosts. ${advice}`,
    { token, 'taken-by': claim.token },
  )
}

/** Refuses a name that would take the callers of a version. */
function refuseVersionAddress(name: string, { token, findVersionHolder }: HostOwnershipInput): TokenError | undefined {
  const holder = findVersionHolder?.(name)
  if (holder === undefined) return undefined
  const message = `The name ${name} is taken: it is the address of a version of ${holder}. Choose another name.`
  return tokenError(403, message, { token, 'taken-by': holder })
}

function refuseReserved({ name }: HostEntry, { token, config }: HostOwnershipInput): TokenError | undefined {
  if (!isOwnHostName(name, config)) return undefined
  return tokenError(403, `hosts cannot have ${name}: it is one of Waiter's own host names.`, { token, host: name })
}

/** Refuses a token whose DNS name in the Kubernetes cluster is a host name of another owner. */
function refuseTakenDnsName(input: HostOwnershipInput): TokenError | undefined {
  const { token, owner, config } = input
  for (const host of clusterHostsOf(token, owner, config)) {
    const other = listHolders(host, input).find(one => !mayShare(one, input))
    if (other === undefined) continue
    const reason = `its DNS name ${host} belongs to the token ${other.token} of another owner`
    return tokenError(403, `The name ${token} is taken: ${reason}. Choose another name.`, {
      token,
      'taken-by': other.token,
    })
  }
  return undefined
}

/**
 * Returns another owner's token that answers under the short name of an object. The pods beside the object `shop` resolve
 * `http://shop/` to the routers, which cannot tell their namespace.
 */
export function findShortNameHolder({ token, owner }: OwnedName, names: HostLookup): string | undefined {
  const shortName = objectNameOf(token, owner)?.name
  return shortName && listHolders(shortName, names).find(one => one.owner !== owner)?.token
}

/** Lists the tokens that have a host as their name or in `hosts`. The short name of an object does not lead to it. */
function listHolders(host: string, names: HostLookup): readonly OwnedName[] {
  const named = names.findNamed(host).filter(one => objectNameOf(one.token, one.owner)?.name !== host)
  return [...named, ...names.findOverlaps(host).filter(({ name }) => !isWildcard(name))]
}

/** Refuses a token name or an entry of `hosts` that an object of another namespace could have as its own. */
function refuseForeignNamespace(host: string, input: HostOwnershipInput): TokenError | undefined {
  const { token, live, owner, objectNamespaces = [], config } = input
  // A token keeps the names that it has, also under a new owner, and in an administrator's copy.
  const isHeld = live !== undefined && (host === token || hostEntriesOf(live).some(({ name }) => name === host))
  if (isHeld || input.isAdminMode) return undefined
  const object = readNamespacedHost(host, config)
  if (object === undefined || !objectNamespaces.includes(object.namespace)) return undefined
  if (namespaceOfUser(owner) === object.namespace) return undefined
  return tokenError(
    403,
    `The name ${host} belongs to the Kubernetes namespace ${object.namespace}, and only its objects can have it. Choose another name.`,
    { token, host, 'taken-by': objectTokenName(object) },
  )
}

/** Refuses a token name or an entry of `hosts` that is the DNS name of another owner's token. */
function refuseForeignDnsName(host: string, input: HostOwnershipInput): TokenError | undefined {
  const find = (token: string): OwnedName | undefined => input.findNamed(token).find(one => one.token === token)
  const holder = findClusterToken(host, token => find(token)?.owner, input.config)
  const other = holder === undefined ? undefined : find(holder)
  if (other === undefined || mayShare(other, input)) return undefined
  return tokenError(403, `The name ${host} is taken: it is the DNS name of the token ${holder} of another owner.`, {
    token: input.token,
    host,
    'taken-by': holder,
  })
}

/** Refuses a wildcard unless an administrator writes it, or has granted it by writing it into this token before. */
function refuseWildcard(
  { name }: HostEntry,
  held: readonly HostEntry[],
  { token, live, owner, requester, entitlements }: HostOwnershipInput,
): TokenError | undefined {
  if (!isWildcard(name) || entitlements.mayAdminister(requester) || held.some(one => one.name === name))
    return undefined
  const advice =
    live === undefined || live.owner === owner
      ? `Write the token without it, and ask an administrator to add it to the hosts of ${token}.`
      : 'Remove it, or ask an administrator to change the owner.'
  return tokenError(403, `Only an administrator may write or grant the wildcard ${name}. ${advice}`, {
    'authenticated-user': entitlements.nameOf(requester),
    host: name,
    token,
  })
}

function refuseOverlap(entry: HostEntry, input: HostOwnershipInput): TokenError | undefined {
  const { token } = input
  const host = formatHostEntry(entry)
  const refuse = (status: number, other: OwnedName, reason: string): TokenError =>
    tokenError(status, `hosts cannot have ${host}: ${reason}`, { token, host, 'taken-by': other.token })
  const rule = 'A host name and all of its paths belong to one owner.'
  const named = input.findNamed(entry.name).find(one => !mayShare(one, input))
  if (named !== undefined) return refuse(403, named, `${named.token} is the name of another owner's token. ${rule}`)
  const claims = input.findOverlaps(entry.name).filter(one => one.token !== token)
  const foreign = claims.find(one => !mayShare(one, input))
  if (foreign !== undefined)
    return refuse(403, foreign, `the token ${foreign.token} of another owner has ${formatHostEntry(foreign)}. ${rule}`)
  const twin = claims.find(one => isSameEntry(one, entry))
  return twin && refuse(409, twin, `the token ${twin.token} has the same entry. Remove it there first.`)
}

function warnIfHidden({ name, prefix }: HostEntry, { token, findNamed }: HostOwnershipInput): readonly string[] {
  const named = prefix === '' ? findNamed(name).find(one => one.token !== token) : undefined
  return named === undefined || ![name, name.replace(/\.localhost$/, '')].includes(foldHost(named.token))
    ? []
    : [`${name} in hosts has no effect while the token ${named.token} exists, because a token's own name wins.`]
}
