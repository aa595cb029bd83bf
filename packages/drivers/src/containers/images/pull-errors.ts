import type { WaiterError } from '@waiter/base'
import { ObstacleError, obstacleOfProblem, type StartError } from '@waiter/schedulers'
import type { RegistryLogin } from '@waiter/services/images'
import { adviseOnRegistry } from '../../images/pull-advice.ts'

const REASON_CHARS_MAX = 400
const DENIED =
  /unauthorized|authentication required|no basic auth|denied|forbidden|invalid username|incorrect username/i
/** A registry can redirect the engine to any address of the host's network, and engines quote what they get there. */
const QUOTED_BODY = /(response body|StatusCode: \d+)[:,].*/s
const MISSING = /manifest unknown|name unknown|not found|does not exist/i

/** Creates the error with which a service's requests fail while its image is unavailable. */
export function pullFailed(message: string, advice: string): WaiterError {
  const problem: StartError = { code: 'image-pull-failed', message, advice }
  return new ObstacleError(obstacleOfProblem(problem), {
    code: 'WTR_IMAGE_PULL_FAILED',
    status: 503,
    details: { problem },
  })
}

export interface FailedPull {
  /** The image as the user knows it. */
  readonly image: string
  readonly registry: string
  readonly owner: string
  readonly login: RegistryLogin | undefined
}

/** Explains the engine's reason for a failed pull. The reason may have text from the registry. */
export function explainPull({ image, registry, owner, login }: FailedPull, reason: string): WaiterError {
  const hidden = login === undefined ? reason : reason.replaceAll(login.password, '…')
  const words = `(${hidden
    .replace(QUOTED_BODY, '$1')
    .replace(/[\p{C}\s]+/gu, ' ')
    .trim()
    .slice(0, REASON_CHARS_MAX)})`
  // The name is left out of the search for a cause, because it may have a word such as "denied".
  const cause = reason.replaceAll(image.replace(/(?::[^:/@]*)?(?:@.*)?$/, ''), '')
  const trouble = adviseOnRegistry(cause, 'host')
  const command = `waiter registry login ${registry} USERNAME`
  if (trouble !== undefined) return pullFailed(`Cannot pull ${image} ${words}.`, trouble)
  if (DENIED.test(cause))
    return login === undefined
      ? pullFailed(
          `The image ${image} needs a login, or does not exist ${words}.`,
          `Check the name, or store a login for ${owner}: ${command}`,
        )
      : pullFailed(
          `${registry} refused the login of ${owner} for ${image} ${words}.`,
          `Check the password, and that the account may pull this image. A login can expire; one of Amazon ECR lasts 12 hours. To replace the login: ${command}`,
        )
  if (MISSING.test(cause))
    return pullFailed(
      `The registry does not have the image ${image} ${words}.`,
      image.includes('@')
        ? 'A version keeps its digest. To run what the tag names at present, change version.'
        : 'Check its name and tag.',
    )
  return pullFailed(`Cannot pull ${image} ${words}.`, "Check the image, and the log of the host's container engine.")
}
