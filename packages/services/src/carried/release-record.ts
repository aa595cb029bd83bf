// A platform needs only this to run a release. The package `releases` handles the archives, and exports these names too.

/** `sha256:` and the hash of an archive's bytes, in lower-case hexadecimal digits. */
export type ReleaseId = string

export const RELEASE_ID_PREFIX = 'sha256:'
const SHORT_CHARS = 12

export function isReleaseId(value: unknown): value is ReleaseId {
  return typeof value === 'string' && /^sha256:[0-9a-f]{64}$/.test(value)
}

/** Returns the hash without its prefix, for use in file names. */
export function hashOf(id: ReleaseId): string {
  return id.slice(RELEASE_ID_PREFIX.length)
}

/** Returns the first digits of the hash, for messages and version labels. */
export function shortReleaseId(id: ReleaseId): string {
  return hashOf(id).slice(0, SHORT_CHARS)
}

/** The API path below which pods and tasks download archives. The release's id follows it. */
export const DOWNLOAD_PATH = '/release-archives/'
/** The user name of a download. The signature is its password, because access logs record paths and queries. */
export const DOWNLOAD_USER = 'release'

/** The `architecture` of a release that a pod has made. No host has it, so none runs such a release. */
export const POD_ARCHITECTURE = 'kubernetes'

/** How a built release was made. */
export interface BuildFacts {
  /** The uploaded release from which it was built. */
  readonly source: ReleaseId
  /** A hash of all inputs of the build. It names the directory in which the release was built and runs. */
  readonly directoryName: string
  readonly architecture: string
  /** The absolute path of that directory, if the result works only there. */
  readonly path?: string
  /** The image of the pod that has built it. */
  readonly podImage?: string
  /** Set if the archive is a container image, as `docker save` writes it. `port` is the one that it exposes. */
  readonly image?: { readonly id: string; readonly port?: number; readonly volumes?: readonly string[] }
}

/** The store's record of an archive. It is written when most voters have the archive on disk. */
export interface ReleaseRecord {
  readonly entries: number
  readonly unpackedBytes: number
  readonly bytes: number
  /** The users who have uploaded or built it. Only they may name it in a token, and it counts in each one's quota. */
  readonly owners: readonly string[]
  /** The wall-clock time at which it was last uploaded, asked for, or written into a token. */
  readonly renewedMs: number
  readonly build?: BuildFacts
  /** Allows pods and tasks to download the archive. Never log it, or show it to users. */
  readonly signature?: string
}
