import { schedulerError } from '@waiter/schedulers'
import { HOW_TO_RUN_IMAGES, listUnsupported, type ServiceDefinition } from '@waiter/services'

/** Service ids are used in file names, which must stay below 255 bytes including the instance suffix and `.json`. */
const SERVICE_ID = /^[A-Za-z0-9][A-Za-z0-9._-]{0,199}$/

/**
 * Refuses services that this host can run neither as processes nor as containers.
 *
 * @throws WaiterError `WTR_UNSUPPORTED_SERVICE`, or `WTR_UNFIT_HOST` if another host may be configured differently
 */
export function assertRunnable(
  definition: ServiceDefinition,
  { openContainers, allowsCommands }: { readonly openContainers: object | null; readonly allowsCommands: boolean },
): void {
  const { effective, id } = definition
  const { image } = effective
  if (image !== undefined && openContainers === null) {
    throw unsupported(
      `The process scheduler runs no container images: remove image (${image}) or use another scheduler. ${HOW_TO_RUN_IMAGES}`,
    )
  }
  if (image === undefined && !allowsCommands) {
    throw schedulerError(
      'WTR_UNFIT_HOST',
      'This host runs only services with an image, because scheduler-config.containers.allow-commands is false.',
    )
  }
  const foreign = listUnsupported(effective, 'process')
  if (foreign.length > 0)
    throw unsupported(`The process scheduler runs no pods: remove ${foreign.join(', ')} or use Kubernetes.`)
  const cmdType = effective['cmd-type'] ?? 'shell'
  if (cmdType !== 'shell' && image === undefined) {
    throw unsupported(
      `The process scheduler runs shell commands only: cmd-type is ${cmdType}, use shell or leave it out.`,
    )
  }
  if (!SERVICE_ID.test(id)) {
    throw unsupported(
      `${JSON.stringify(id)} is no usable service id: letters, digits, dot, dash; at most 200 characters.`,
    )
  }
}

function unsupported(message: string): Error {
  return schedulerError('WTR_UNSUPPORTED_SERVICE', message)
}
