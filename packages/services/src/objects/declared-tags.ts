// The field `tags` of a spec is no key of the token. It becomes the token's tags after the token has been written.
import { err, ok, type Result } from '@waiter/base'
import { type PreviousToken, type TokenRecord, tagsOf } from '../model/token.ts'
import { findLabelledVersion, listKnownVersions, versionIdOf } from '../tokens/addressed-version.ts'
import { isJsonObject } from '../values/json.ts'
import { endTag, setTag, TAGS_PER_TOKEN_MAX, type TagInput } from '../writes/tag-write.ts'

export interface DeclaredTag {
  readonly name: string
  /** The `version` parameter or the id of a version. Without it, the tag follows the spec. */
  readonly version?: string | undefined
}

/** Why declared tags are not set, by their names. */
export type TagProblems = ReadonlyMap<string, string>

export interface TagPlan {
  /** The same object as before if nothing changes. */
  readonly record: TokenRecord
  readonly problems: TagProblems
}

/** Checks the form of the field, as the CustomResourceDefinition does. */
export function readDeclaredTags(field: unknown = []): Result<readonly DeclaredTag[], string> {
  const isTag = (one: unknown): one is DeclaredTag =>
    isJsonObject(one) &&
    Object.hasOwn(one, 'name') &&
    Object.entries(one).every(([key, value]) => (key === 'name' || key === 'version') && typeof value === 'string')
  if (!Array.isArray(field) || field.length > TAGS_PER_TOKEN_MAX || !field.every(isTag))
    return err(
      `tags must list at most ${TAGS_PER_TOKEN_MAX} entries, each with the texts name and, optionally, version.`,
    )
  return new Set(field.map(({ name }) => name)).size === field.length
    ? ok(field)
    : err('tags cannot have a name twice.')
}

/** Brings a token's tags in line with the declared ones. A tag that cannot be set or moved stays as it is. */
export function planTags(declared: readonly DeclaredTag[], input: TagInput): TagPlan {
  const problems = new Map<string, string>()
  let record = endUndeclared(declared, input)
  for (const { name, version } of declared) {
    // The look-up uses the tags as they were, so that a version can go from one tag to another.
    const write = findDeclared(name, version, input.record)
    if (write === undefined) problems.set(name, explainUnknown(version))
    if (write === undefined || tagsOf(record).some(tag => tag.name === name && tag.id === versionIdOf(write))) continue
    const tagged = setTag({ name, trial: write, isOpen: true }, { ...input, record })
    if (tagged.ok) record = tagged.value
    else problems.set(name, tagged.error.message)
  }
  return { record, problems }
}

/** Returns the token without the tags that are no longer declared. */
export function endUndeclared(
  declared: readonly DeclaredTag[],
  { record, nowMs }: Pick<TagInput, 'record' | 'nowMs'>,
): TokenRecord {
  return tagsOf(record)
    .filter(tag => !declared.some(({ name }) => name === tag.name))
    .reduce((rest, { name }) => endTag(rest, { name, time: nowMs, cause: 'removed' })!, record)
}

/** A tag keeps its version for as long as that has the declared label, even if a newer one has it too. */
function findDeclared(name: string, version: string | undefined, record: TokenRecord): PreviousToken | undefined {
  if (version === undefined) return record
  const kept = tagsOf(record).find(tag => tag.name === name && tag.write.version === version)
  return (kept ?? listKnownVersions(record).find(({ id }) => id === version) ?? findLabelledVersion(record, version))
    ?.write
}

function explainUnknown(version: string | undefined): string {
  return `The token's history has no version ${JSON.stringify(version)}. Apply the spec of that version, with this tag.`
}
