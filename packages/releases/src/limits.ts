import { GIB, MIB } from '@waiter/base'

/** The rules that an archive must keep. */
export interface ArchiveLimits {
  /** The size of the compressed archive. */
  readonly bytesMax: number
  /** The sum of the sizes of its files. */
  readonly unpackedBytesMax: number
  /** The number of its files, directories and links. */
  readonly entriesMax: number
  /** Whether a symbolic link may point outside the folder. Nothing is written through a link in either case. */
  readonly allowsOuterLinks: boolean
}

/** The limits of an archive that a user uploads. */
export const UPLOAD_LIMITS: ArchiveLimits = {
  bytesMax: 512 * MIB,
  unpackedBytesMax: 2 * GIB,
  entriesMax: 100_000,
  allowsOuterLinks: false,
}

/** The limits of a build's result. It contains dependencies, and a Python environment links to its interpreter. */
export const BUILD_LIMITS: ArchiveLimits = {
  bytesMax: 2 * GIB,
  unpackedBytesMax: 8 * GIB,
  entriesMax: 500_000,
  allowsOuterLinks: true,
}

/** The length of a path or link target in an archive. Linux allows 4,096 bytes, including the release's directory. */
export const PATH_BYTES_MAX = 2048
/** The length of one file name, as on Linux. */
export const NAME_BYTES_MAX = 255
