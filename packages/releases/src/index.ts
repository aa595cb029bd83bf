/** Releases: the archives that hold the code of services, their records, and their files on a host. */
export {
  type BuildFacts,
  DOWNLOAD_PATH,
  DOWNLOAD_USER,
  hashOf,
  isReleaseId,
  POD_ARCHITECTURE,
  type ReleaseId,
  type ReleaseRecord,
  shortReleaseId,
} from '@waiter/services/release-record'
export { ArchiveDirectory, type StagedArchive } from './archive-directory.ts'
export { ARCHIVE_TOP, type ArchivePath, joinArchivePaths, listWithParents, toArchivePath } from './archive-path.ts'
export { CONTEXT_DOCKERFILE, listContextPaths, writeBuildContext } from './build-context.ts'
export { isSignatureOf, readSignature } from './download.ts'
export type { ArchiveContent } from './entry-rules.ts'
export { archiveTooLarge, invalidArchive, releaseNotFound, releaseUnavailable } from './errors.ts'
export { type FileHashes, hashFiles } from './hash-files.ts'
export type { HostReleases, LocalRelease } from './host-releases.ts'
export { type ArchiveLimits, BUILD_LIMITS, UPLOAD_LIMITS } from './limits.ts'
export { type ArchiveFacts, type LostModes, listFiles, type PackOptions, packFiles, repackFiles } from './pack-files.ts'
export { readFirstName, renderDirectoryEntry } from './plain-tar.ts'
export { type Bytes, checkArchive, limitBytes, readParts } from './read-archive.ts'
export { readImageConfig } from './read-image-config.ts'
export { toReleaseId } from './release-id.ts'
export { limitsOf, type NewRelease } from './release-record.ts'
export { unpackArchive } from './unpack-archive.ts'
