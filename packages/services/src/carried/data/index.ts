/** The paths that a token keeps, and the files that it would lose. */
export {
  beginsAsDirectory,
  CONTAINER_DATA_PATH,
  expandDataVariable,
  isKeepable,
  KEPT_FOLDER,
  KEPT_HOME,
  KEPT_PATHS_MAX,
  liesIn,
  nameKept,
  overlaps,
  withoutSlash,
} from '../../keys/checks/kept-paths.ts'
export {
  DISK_USER_KINDS,
  type DiskReport,
  type DiskUser,
  type FullDiskRecord,
  type HostDiskCalls,
  nameDiskUser,
  sumDiskUsers,
} from './disks.ts'
export type { TemporaryFilesNotice, WrittenPlace } from './temporary-files.ts'
export { isCacheDirectory, isScratchFile } from './scratch-files.ts'
