import { cliError } from '../errors.ts'

/** The parts of an image's reference from which `waiter deploy` names a token and a version. */
export interface ImageName {
  readonly reference: string
  /** The last part of the repository's path. */
  readonly name: string
  readonly tag: string | undefined
  /** The hexadecimal digits of the digest, if the reference has one. */
  readonly hash: string | undefined
}

const REFERENCE =
  /^(?:[\w.:[\]-]+\/)?(?:[a-z0-9][a-z0-9._-]*\/)*([a-z0-9][a-z0-9._-]*)(?::(\w[\w.-]{0,127}))?(?:@sha256:([0-9a-f]{64}))?$/
const REFERENCE_CHARS_MAX = 1024
const HASH_CHARS = 12

/** @throws WaiterError if the text cannot name an image. The message does not quote it, because it may hold a login. */
export function parseImageName(reference: string): ImageName {
  const [, name, tag, hash] = (reference.length <= REFERENCE_CHARS_MAX && REFERENCE.exec(reference)) || []
  if (name !== undefined) return { reference, name, tag, hash }
  throw cliError(
    'usage',
    '--image takes [REGISTRY/]NAME[:TAG][@sha256:DIGEST], with NAME in lower case and without https://. For example: --image nginx:stable',
  )
}

/**
 * Names the version. A version is pinned to one digest, so a tag that may have moved needs a new name. Without a known
 * digest, the time of the deployment makes it new.
 */
export function nameImageVersion({ tag, hash }: ImageName, now: Date): string {
  const time = now
    .toISOString()
    .replaceAll(/[-:]|\.\d+Z$/g, '')
    .replace('T', '-')
  return [tag, hash?.slice(0, HASH_CHARS) ?? time].filter(part => part !== undefined).join('-')
}
