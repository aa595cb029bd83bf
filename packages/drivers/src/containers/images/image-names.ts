// Waiter records who may run an image in the engine itself: it gives the image one tag for each user to whom a registry
// has delivered it. The tags need no file that a crash could damage, and the engine counts the references to an image.
import { hash } from 'node:crypto'
import { type ImageReference, parseImageReference } from '@waiter/services/images'

const HASH_CHARS = 20
/** Matches the tags of all Waiters that use the engine. */
const TAG = /^localhost\/waiter-\w+\/pulled:(?<owner>\w+)-(?<content>(?<repository>\w+)-\w+)-(?<access>login|open)$/
/** The images that Waiter builds have tags in this registry, which does not exist. */
const BUILT_REGISTRY = 'waiter.invalid'
/** Docker Hub's official images are public, and no user can push there. */
const OFFICIAL_IMAGES = 'docker.io/library/'
const BUILD_LABEL = 'waiter.build'
/** Podman reads these from the host instead of a registry, even if a port follows. */
const LOCAL_SOURCE =
  /^(?:localhost$|(?:atomic|containers-storage|dir|docker|docker-archive|docker-daemon|oci|oci-archive|ostree|sif|tarball):)/

/** One image of a registry. */
export interface Content {
  readonly repository: string
  readonly digest: string
}

/** An image as the engine lists it. */
export interface ListedImage {
  readonly Id: string
  readonly RepoTags?: readonly string[] | null
  readonly RepoDigests?: readonly string[] | null
  readonly Size?: number
  readonly Config?: { readonly Labels?: Readonly<Record<string, string>> | null } | null
}

/** The facts in one of Waiter's tags. All but `access` are hashes. */
export interface TagFacts {
  readonly owner: string
  readonly content: string
  readonly repository: string
  readonly access: string
}

export function tagRepositoryOf(ownerId: string): string {
  return `localhost/waiter-${ownerId}/pulled`
}

/** Returns the part of a tag that says which image it is, whoever owns it. */
export function contentKeyOf({ repository, digest }: Content): string {
  return `${shorten(repository)}-${digest.replace('sha256:', '')}`
}

/** Returns the tag that lets `owner` run an image. */
export function nameTag(owner: string, content: Content, access: 'login' | 'open'): string {
  return `${shorten(owner)}-${contentKeyOf(content)}-${access}`
}

export function readTag(name: string): TagFacts | undefined {
  return TAG.exec(name)?.groups as TagFacts | undefined
}

/** Whether a pull of this name would read from the host. */
export function namesLocalSource({ registry }: ImageReference): boolean {
  return registry === BUILT_REGISTRY || LOCAL_SOURCE.test(registry)
}

/** Whether `local-images` lists an image. An entry is a name without a tag, or the start of such names and a `*`. */
export function isListedLocal({ repository }: ImageReference, entries: readonly string[]): boolean {
  if (repository.startsWith('localhost/waiter-') || repository.startsWith(`${BUILT_REGISTRY}/`)) return false
  return entries.some(entry => {
    if (!entry.endsWith('*')) return parseImageReference(entry)?.repository === repository
    const start = parseImageReference(`${entry.slice(0, -1)}x`)?.repository.slice(0, -1)
    return start !== undefined && repository.startsWith(start)
  })
}

/**
 * Whether a pull has yielded somebody else's image although the registry may not have it. An engine downloads nothing
 * if a manifest names the id of a cached image, and anybody can serve such a manifest.
 *
 * @param before the same image as the engine listed it before the pull, if it was there
 */
export function belongsToOthers(
  { pulled, before }: { readonly pulled: ListedImage; readonly before: ListedImage | undefined },
  owner: string,
  repository: string,
): boolean {
  if (repository.startsWith(OFFICIAL_IMAGES)) return false
  // A registry can delay its answer until another user's pull has ended, so the tags after the pull count.
  const tags = (pulled.RepoTags ?? []).flatMap(name => readTag(name) ?? [])
  const isShared = (tag: TagFacts): boolean =>
    tag.access === 'open' || tag.owner === shorten(owner) || tag.repository === shorten(repository)
  // An interrupted pull may have left its name on the image, so other names count only for the operator's images.
  if (tags.length > 0) return !tags.some(isShared)
  if (pulled.Config?.Labels?.[BUILD_LABEL] !== undefined) return true
  const names = [...(before?.RepoTags ?? []), ...(before?.RepoDigests ?? [])].filter(name => !name.includes('<none>'))
  return names.length > 0 && !names.some(name => parseImageReference(name)?.repository === repository)
}

/** Lists the digests that the engine knows for an image in one repository. */
export function listDigests({ RepoDigests }: ListedImage, repository: string): readonly string[] {
  return (RepoDigests ?? []).flatMap(name => {
    const parsed = parseImageReference(name)
    return parsed?.repository === repository ? (parsed.digest ?? []) : []
  })
}

/** Says how to undo what a pull has done to the engine's names, so that only Waiter's tags keep its images. */
export function planRestore(
  reference: ImageReference,
  { id, kind }: { readonly id: string; readonly kind: 'docker' | 'podman' },
  before: readonly ListedImage[],
): { readonly removesName: boolean; readonly tagsAgain?: string | undefined } {
  const { repository, tag, digest } = reference
  const old = before.find(({ Id }) => Id === id) ?? { Id: '' }
  if (digest !== undefined) {
    // Podman lists a name with a digest among the tags. Its digests say nothing about the names of an image.
    if (kind === 'podman') return { removesName: !old.RepoTags?.includes(renderName(reference)) }
    return { removesName: !listDigests(old, repository).includes(digest) }
  }
  const named = before.find(image => listTags(image, repository).includes(tag))
  if (named === old) return { removesName: false }
  // Docker removes an image's digests with its last tag in a repository. The operator may need those that were there.
  const hadOnlyDigests = listDigests(old, repository).length > 0 && listTags(old, repository).length === 0
  return { removesName: !hadOnlyDigests, tagsAgain: named?.Id }
}

function listTags({ RepoTags }: ListedImage, repository: string): readonly string[] {
  return (RepoTags ?? []).flatMap(name => {
    const parsed = parseImageReference(name)
    return parsed?.repository === repository && parsed.digest === undefined ? [parsed.tag] : []
  })
}

/** Returns the complete name, so that Podman does not search its own list of registries. */
export function renderName({ repository, tag, digest }: ImageReference): string {
  return digest === undefined ? `${repository}:${tag}` : `${repository}@${digest}`
}

function shorten(text: string): string {
  return hash('sha256', text).slice(0, HASH_CHARS)
}
