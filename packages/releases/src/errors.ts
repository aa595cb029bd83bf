import { WaiterError } from '@waiter/base'
import type { ReleaseId } from '@waiter/services/release-record'

export function invalidArchive(message: string, cause?: unknown): WaiterError {
  return new WaiterError(message, { code: 'WTR_RELEASE_INVALID', status: 400, cause })
}

/** @param excess completes the sentence "The release has …" */
export function archiveTooLarge(excess: string): WaiterError {
  return new WaiterError(`The release has ${excess}. List the files that it does not need in .waiterignore.`, {
    code: 'WTR_RELEASE_TOO_LARGE',
    status: 413,
  })
}

export function releaseNotFound(id: ReleaseId): WaiterError {
  return new WaiterError(`The cluster does not have the release ${id}. Upload it with waiter deploy.`, {
    code: 'WTR_NO_SUCH_RELEASE',
    status: 404,
    details: { release: id },
  })
}

/** @param why a sentence that says what failed */
export function releaseUnavailable(why: string, cause?: unknown): WaiterError {
  return new WaiterError(why, { code: 'WTR_RELEASE_UNAVAILABLE', status: 503, retryable: true, cause })
}
