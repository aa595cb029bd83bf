import type { StartError } from '@waiter/schedulers'
import { DOWNLOAD_USER, hashOf, type ReleaseId } from '@waiter/services/release-record'
import { downloadUrlOf, type ReleaseSource } from '../../release-download.ts'

/** The name of the archive in the sandbox. */
const ARCHIVE = 'release.tar.gz'
const SIGNATURE_CHARS = 64
const SIGNED_URL = new RegExp(`(?<=//${DOWNLOAD_USER}:)[0-9a-f]{${SIGNATURE_CHARS}}`, 'g')
/** `hideSignatures` needs this many bytes on each side of a piece, to find a signature that the piece cuts. */
export const SIGNED_URL_BYTES: number = `//${DOWNLOAD_USER}:`.length + SIGNATURE_CHARS

/** The order for the Mesos fetcher, and the commands that must run before the service's. */
export interface ReleaseFetch {
  readonly uri: string
  readonly file: string
  /** Checks the hash, unpacks the archive and enters its directory. It ends the task if one of these steps fails. */
  readonly script: string
}

/**
 * Plans how a task gets its release. The fetcher must not extract the archive: it checks no hash, and it would mix the
 * files with the task's logs, which a static site would then serve.
 */
export function planFetch(release: ReleaseId, source: ReleaseSource | undefined): ReleaseFetch {
  const failing = (message: string): string => `|| { echo "${message}" >&2; exit 1; };`
  const script = [
    'cd "$MESOS_SANDBOX" || exit 1;',
    `{ command -v sha256sum && command -v tar; } >/dev/null ${failing('Cannot unpack the release: sha256sum and tar must be on the PATH.')}`,
    `echo "${hashOf(release)}  ${ARCHIVE}" | sha256sum -c >/dev/null 2>&1 ${failing('Cannot download the release: the bytes have another hash.')}`,
    `mkdir release && tar -xzmof ${ARCHIVE} -C release && rm -f ${ARCHIVE} && cd release ${failing('Cannot unpack the release.')}`,
    `export WAITER_RELEASE=${release};`,
  ].join(' ')
  return { uri: downloadUrlOf(release, source), file: ARCHIVE, script }
}

/** Returns the deployment error for a task whose end has this message, if the fetcher has failed. */
export function findFetchError(message: string): StartError | undefined {
  if (!message.includes('Failed to fetch')) return undefined
  return {
    code: 'release-download-failed',
    message: `The agent cannot download the release. ${message}`,
    advice:
      'If the release is gone (404), deploy its folder again. Otherwise an administrator must check that the agents reach Waiter at the release-url of scheduler-config.',
  }
}

/** Overwrites the signatures in the output of the fetcher, which prints its URLs. The length stays the same. */
export function hideSignatures(text: string): string {
  return text.replace(SIGNED_URL, '*'.repeat(SIGNATURE_CHARS))
}
