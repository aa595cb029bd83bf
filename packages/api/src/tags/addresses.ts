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
  type TokenRecord,
  versionIdOf,
  versionUrls,
} from '@waiter/services'
import type { TagEntry, VersionAddress } from '@waiter/status'
import { type ApiCall, type ApiParts, baseUrlOf } from '../api-context.ts'
import { urlsOfToken } from '../token-url.ts'
import { presentOf } from './tag-warnings.ts'
import { explainUpgrade } from './upgrade-gate.ts'

/** Renders the addresses of one token's versions for the client of a call. */
export class Addresses {
  readonly #parts: ApiParts
  readonly #token: string
  readonly #record: TokenRecord
  readonly #tokenUrls: readonly string[]

  constructor(call: ApiCall, parts: ApiParts, token: string, record: TokenRecord) {
    this.#parts = parts
    this.#token = token
    this.#record = record
    // Leave out a further URL whose host has no dot, such as the token's own name. Few resolvers know such a name.
    this.#tokenUrls = urlsOfToken(parts, token, baseUrlOf(call)).filter(
      (url, index) => index === 0 || /^\w+:\/\/[^/]*\./.test(url),
    )
  }

  ofWrite(write: PreviousToken): VersionAddress | undefined {
    const isOwn = listOwnWrites(this.#record).includes(write)
    const version = findVersion(this.#record, versionIdOf(write))
    return version && (isOwn || version.tags.length > 0) ? this.#render(version, version.id) : undefined
  }

  ofTag(tag: Tag): TagEntry {
    const version = findVersion(this.#record, tag.id)!
    return {
      name: tag.name,
      version: tag.write.version ?? null,
      address: this.#render(version, tag.name),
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
      token: joinVersionName(this.#token, selector),
      urls: versionUrls(this.#tokenUrls, selector, isTaken),
      open: isOpenVersion(version),
      refusal: refuseVersion(version, presentOf(this.#parts, this.#token, this.#record)) ?? null,
    }
  }
}

/** Returns a function that finds the address of a write. It finds none until all routers know addresses. */
export async function openAddresses(
  call: ApiCall,
  parts: ApiParts,
  token: string,
  record: TokenRecord,
): Promise<(write: PreviousToken) => VersionAddress | undefined> {
  if ((await explainUpgrade(parts, record)) !== undefined) return () => undefined
  const addresses = new Addresses(call, parts, token, record)
  return write => addresses.ofWrite(write)
}
