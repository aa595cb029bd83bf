import { schedulerError } from '@waiter/schedulers'
import { type EffectiveDescription, explainForeignBuild, explainNoBuild, explainNoDownload } from '@waiter/services'
import {
  DOWNLOAD_PATH,
  DOWNLOAD_USER,
  POD_ARCHITECTURE,
  type ReleaseId,
  type ReleaseRecord,
  shortReleaseId,
} from '@waiter/services/release-record'

/** The place from which the pods or tasks of one platform get releases. */
export interface ReleaseSource {
  /** The URL at which they reach Waiter's API. Undefined if the operator has set none. */
  readonly url: string | undefined
  /** The name of the platform, for messages. */
  readonly platform: string
  /** Reads a release's record from the leader's copy of the store. */
  findRecord(id: ReleaseId): ReleaseRecord | undefined
}

/** @throws WaiterError `WTR_UNSUPPORTED_SERVICE` if the service has a release that this platform cannot run */
export function assertDownloadable(
  { release }: EffectiveDescription,
  source: ReleaseSource | undefined,
  hasPods = false,
): void {
  if (release === undefined) return
  const refuse = (message: string): Error => schedulerError('WTR_UNSUPPORTED_SERVICE', message)
  const where = `on the platform ${source?.platform ?? 'of this service'}`
  if (source?.url === undefined) throw refuse(explainNoDownload(where))
  const record = source.findRecord(release)
  if (record?.signature === undefined)
    throw refuse(`This cluster does not have the release ${shortReleaseId(release)}. Deploy its folder again.`)
  if (record.build === undefined || (hasPods && record.build.architecture === POD_ARCHITECTURE)) return
  throw refuse(hasPods ? explainForeignBuild(source.platform) : explainNoBuild(where))
}

/**
 * Returns the URL of an archive, with its signature as the password. Never log it. If `assertDownloadable` would throw,
 * the download from this URL fails.
 */
export function downloadUrlOf(release: ReleaseId, source: ReleaseSource | undefined): string {
  const url = new URL(DOWNLOAD_PATH + release, source?.url ?? 'http://release-url.invalid')
  url.username = DOWNLOAD_USER
  url.password = source?.findRecord(release)?.signature ?? ''
  return url.href
}
