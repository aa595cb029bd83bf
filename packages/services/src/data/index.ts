/** The paths that a token keeps, and the files that it would lose. */
export { type Copy, chooseCopy } from './choose-copy.ts'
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
} from './kept-paths.ts'
export {
  addPlaces,
  describeTemporaryFiles,
  recentPlacesOf,
  type TemporaryFilesNotice,
  type TemporaryFilesRecord,
  type Tenant,
  temporaryFilesKeyOf,
  type WrittenPlace,
} from './temporary-files.ts'
export {
  isCacheDirectory,
  isGeneratedAsset,
  isScratchFile,
  listLastingVolumes,
  placeBesideCode,
  placeInImage,
} from './written-files.ts'
export {
  DISK_USER_KINDS,
  type DiskReport,
  type DiskUser,
  type FullDiskRecord,
  type HostDiskCalls,
  nameDiskUser,
  sumDiskUsers,
} from './disks.ts'
