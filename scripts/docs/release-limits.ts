import { OPEN_DEPLOYMENTS_MAX } from '@waiter/applications'
import { DISK_RESERVE_BYTES } from '@waiter/base'
import { BUILD_LIMITS, UPLOAD_LIMITS } from '@waiter/releases'
import { QUEUES_PER_USER_MAX } from '../../packages/api/src/deployments/stored-queue.ts'
import { RELEASES_PER_OWNER_MAX } from '../../packages/cluster/src/releases/release-records.ts'
import { UPLOADS_MAX, UPLOADS_PER_OWNER_MAX } from '../../packages/cluster/src/releases/release-store.ts'
import { TRANSFER_MS_MAX } from '../../packages/protocol/src/releases/release-client.ts'
import { NAME_BYTES_MAX, PATH_BYTES_MAX } from '../../packages/releases/src/limits.ts'
import { bytes, count, defaultOf, duration, FIXED, type LimitSection, linkTo } from './limit-cells.ts'

const RELEASE_QUOTA = 'release-config.limit-bytes-per-owner'

export const RELEASE_SECTION: LimitSection = {
  title: 'Releases',
  rows: [
    ['upload, compressed', bytes(UPLOAD_LIMITS.bytesMax), '413', FIXED],
    ['upload, unpacked', bytes(UPLOAD_LIMITS.unpackedBytesMax), '413', FIXED],
    ['files and directories of an upload', count(UPLOAD_LIMITS.entriesMax), '413', FIXED],
    ['result of a build, compressed', bytes(BUILD_LIMITS.bytesMax), 'the build fails', FIXED],
    ['result of a build, unpacked', bytes(BUILD_LIMITS.unpackedBytesMax), 'the build fails', FIXED],
    ['files and directories of a build', count(BUILD_LIMITS.entriesMax), 'the build fails', FIXED],
    ['path in a release', `${bytes(PATH_BYTES_MAX)}; each name ${bytes(NAME_BYTES_MAX)}`, '400', FIXED],
    ['archives of one owner', bytes(defaultOf(RELEASE_QUOTA) as number), '403', linkTo(RELEASE_QUOTA)],
    ['releases of one owner', count(RELEASES_PER_OWNER_MAX), '403', FIXED],
    ['uploads at once', `${UPLOADS_MAX}, shared; of one owner ${UPLOADS_PER_OWNER_MAX}`, '503', FIXED],
    [
      'deployments that run or wait',
      `${OPEN_DEPLOYMENTS_MAX} per token; ${count(QUEUES_PER_USER_MAX)} tokens per user`,
      '429',
      FIXED,
    ],
    ['time of one upload or copy', duration(TRANSFER_MS_MAX), '503', FIXED],
    ['disk space that releases leave free', `${bytes(DISK_RESERVE_BYTES)}, at most 5 %`, '507', FIXED],
  ],
}
