/** Releases: the archives that hold the code of services, their records, and their files on a host. */
export { ArchiveDirectory, type StagedArchive } from './archive-directory.ts'
export { CONTEXT_DOCKERFILE, listContextPaths, writeBuildContext } from './build-context.ts'
export {
  computeSpareBytes,
  findLack,
  DISK_RESERVE_BYTES,
  type DiskSize,
  findDiskShortage,
  type MeasureDisk,
} from './disk-room.ts'
export { DOWNLOAD_PATH, DOWNLOAD_USER, isSignatureOf, readSignature } from './download.ts'
export type { ArchiveContent } from './entry-rules.ts'
export { archiveTooLarge, invalidArchive, releaseNotFound, releaseUnavailable } from './errors.ts'
export type { HostReleases, LocalRelease } from './host-releases.ts'
export { type ArchiveLimits, BUILD_LIMITS, formatBytes, UPLOAD_LIMITS } from './limits.ts'
export { type ArchiveFacts, listFiles, type PackOptions, packFiles, repackFiles } from './pack-files.ts'
export { type Bytes, checkArchive, limitBytes } from './read-archive.ts'
export { readImageConfig } from './read-image-config.ts'
export { readFirstName, renderDirectoryEntry } from './plain-tar.ts'
export { hashOf, isReleaseId, type ReleaseId, shortReleaseId, toReleaseId } from './release-id.ts'
export { type BuildFacts, limitsOf, type NewRelease, POD_ARCHITECTURE, type ReleaseRecord } from './release-record.ts'
export { unpackArchive } from './unpack-archive.ts'
