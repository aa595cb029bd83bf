import {
  findVersion,
  joinVersionName,
  type PresentToken,
  refuseVersion,
  type Tag,
  tagsOf,
  versionUrls,
} from '@waiter/services'
import type { TagProblems } from '@waiter/services/objects'

const PROBLEM_CHARS_MAX = 500

/** A tag in the status of an object. One that has never been set has only a name and a problem. */
export interface ListedTag {
  readonly name: string
  readonly version?: string
  readonly id?: string
  /** The value for `x-waiter-token`. */
  readonly token?: string
  readonly url?: string
  readonly problem?: string
}

export interface TagAddresses {
  readonly tokenUrls: readonly string[]
  /** Returns true for a name that another token has. */
  readonly isTaken: (host: string) => boolean
}

/** Lists the tags that the token has, and the declared ones that it lacks, by name. */
export function listTags(present: PresentToken, problems: TagProblems, addresses: TagAddresses): readonly ListedTag[] {
  const tags = tagsOf(present.record)
  return [...new Set([...tags.map(({ name }) => name), ...problems.keys()])].sort().map(name => {
    const tag = tags.find(one => one.name === name)
    const problem = problems.get(name) ?? refuseVersion(findVersion(present.record, name)!, present)
    return {
      name,
      ...(tag && describeAddress(present.token, tag, addresses)),
      ...(problem !== undefined && { problem: problem.slice(0, PROBLEM_CHARS_MAX).toWellFormed() }),
    }
  })
}

function describeAddress(token: string, { name, id, write: { version } }: Tag, { tokenUrls, isTaken }: TagAddresses) {
  const [url] = versionUrls(tokenUrls, name, isTaken)
  return { ...(version && { version }), id, token: joinVersionName(token, name), ...(url && { url }) }
}
