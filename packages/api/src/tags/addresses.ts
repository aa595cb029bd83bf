import {
  findVersion,
  formatIsoTime,
  isOpenVersion,
  joinVersionName,
  type KnownVersion,
  listOwnWrites,
  type PreviousToken,
  refuseVersion,
  type Tag,
  versionIdOf,
  versionUrls,
} from '@waiter/services'
import { callersOfTag } from '@waiter/services/use'
import {
  describeUse,
  type TagEntry,
  type TokenStanding,
  type UseFacts,
  useOfVersion,
  type VersionAddress,
} from '@waiter/status'
import { type ApiCall, type ApiParts, baseUrlOf } from '../api-context.ts'
import { presentOf } from '../deployments/tag-warnings.ts'
import { urlsOfToken } from '../token-url.ts'
import { readUse } from './read-use.ts'

/** Renders the addresses of one token's versions for the client of a call. */
export class Addresses {
  readonly #parts: ApiParts
  readonly #facts: UseFacts
  readonly #tokenUrls: readonly string[]

  constructor(call: ApiCall, parts: ApiParts, facts: UseFacts) {
    this.#facts = facts
    this.#parts = parts
    // Leave out a further URL whose host has no dot, such as the token's own name. Few resolvers know such a name.
    this.#tokenUrls = urlsOfToken(parts, facts.token, baseUrlOf(call)).filter(
      (url, index) => index === 0 || /^\w+:\/\/[^/]*\./.test(url),
    )
  }

  ofWrite(write: PreviousToken): VersionAddress | undefined {
    const isOwn = listOwnWrites(this.#facts.record).includes(write)
    const version = findVersion(this.#facts.record, versionIdOf(write))
    if (version === undefined || (!isOwn && version.tags.length === 0)) return undefined
    return { ...this.#render(version, version.id), use: useOfVersion(this.#facts, version.id) }
  }

  ofTag(tag: Tag): TagEntry {
    const version = findVersion(this.#facts.record, tag.id)!
    const use = describeUse(callersOfTag(this.#facts.use, tag), this.#facts.showsCallers)
    return {
      name: tag.name,
      version: tag.write.version ?? null,
      address: { ...this.#render(version, tag.name), use },
      latest: version.isLatest,
      'release-step': tag['runs-release-step'] === true,
      'expires-after-hours': tag['expires-after-hours'] ?? null,
      time: formatIsoTime(tag.time),
      user: tag.user,
    }
  }

  #render(version: KnownVersion, selector: string): VersionAddress {
    const isTaken = (host: string): boolean => this.#parts.tokens.listHolders(host).length > 0
    return {
      id: version.id,
      tags: version.tags.map(({ name }) => name),
      token: joinVersionName(this.#facts.token, selector),
      urls: versionUrls(this.#tokenUrls, selector, isTaken),
      open: isOpenVersion(version),
      refusal: refuseVersion(version, presentOf(this.#parts, this.#facts.token, this.#facts.record)) ?? null,
    }
  }
}

/** Returns a function that finds the address of a write. */
export async function openAddresses(
  call: ApiCall,
  parts: ApiParts,
  { token, record, services, pinned }: TokenStanding,
): Promise<(write: PreviousToken) => VersionAddress | undefined> {
  const facts = { ...(await readUse(call, parts, token, record)), services: [...services, ...pinned] }
  const addresses = new Addresses(call, parts, facts)
  return write => addresses.ofWrite(write)
}
