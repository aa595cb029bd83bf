import { schedulerError } from '@waiter/schedulers'
import { cpuLimitOf, type EffectiveDescription } from '@waiter/services'
import { assertDownloadable, downloadUrlOf, type ReleaseSource } from '../../release-download.ts'
import { type AccessPolicy, namespaceOf } from './access.ts'
import { DOWNLOAD_SCRIPT } from './download-script.ts'

/** The name of the init container that downloads a release, and of the volume that holds it. */
export const RELEASE_CONTAINER = 'waiter-release'
const MOUNT_PATH = '/waiter'
/** The directory in which the command of a service with a release starts. */
export const RELEASE_DIRECTORY: string = `${MOUNT_PATH}/release`
export const RELEASE_MOUNT: object = { name: RELEASE_CONTAINER, mountPath: MOUNT_PATH }
export const RELEASE_VOLUME: object = { name: RELEASE_CONTAINER, emptyDir: {} }
/** The download runs as this user and group, whichever user its image has. */
const DOWNLOAD_UID = 65_532
/** Node and tar need this much memory, even if the service needs less. */
const DOWNLOAD_MEM_MB_MIN = 128

export interface PodReleaseSource extends ReleaseSource {
  /** An image with Node and tar. It runs the download, and services that have no other image. */
  readonly image: string
}

/** @throws WaiterError `WTR_UNSUPPORTED_SERVICE` if the service has a release that its pods cannot or may not get */
export function assertPodRelease(
  effective: EffectiveDescription,
  options: AccessPolicy & { readonly releases?: PodReleaseSource | undefined },
): void {
  assertDownloadable(effective, options.releases)
  const { release, 'run-as-user': user } = effective
  const namespace = namespaceOf(effective, options)
  // Users may have kubectl access to other namespaces. There they could read the signature from a pod, or forge a
  // ReplicaSet that names another user's release and have Waiter add the signature.
  if (release === undefined || namespace === options.namespace) return
  if (options.releases?.findRecord(release)?.owners.includes(user)) return
  throw schedulerError(
    'WTR_UNSUPPORTED_SERVICE',
    `In namespace ${namespace}, a release runs only as the user who owns it, and ${user} does not. Set run-as-user to the token's owner, or remove namespace.`,
  )
}

/**
 * Creates the init container that downloads and unpacks a release. It meets the `restricted` Pod Security Standard.
 *
 * @param requests those of the service's container. Equal requests leave the pod's size unchanged, and satisfy a quota.
 *   For the same reason it gets that container's CPU limit.
 */
export function createDownloadContainer(
  {
    release,
    mem,
    'pod-template': template,
  }: Pick<EffectiveDescription, 'mem' | 'pod-template'> & { readonly release: string },
  source: PodReleaseSource,
  requests: { readonly cpu: string; readonly memory: string },
): object {
  return {
    name: RELEASE_CONTAINER,
    image: source.image,
    command: ['node', '-e', DOWNLOAD_SCRIPT],
    workingDir: MOUNT_PATH,
    env: [
      { name: 'WAITER_RELEASE', value: release },
      { name: 'WAITER_RELEASE_URL', value: downloadUrlOf(release, source) },
    ],
    volumeMounts: [RELEASE_MOUNT],
    resources: {
      requests,
      limits: { cpu: cpuLimitOf(template), memory: `${Math.max(DOWNLOAD_MEM_MB_MIN, Math.ceil(mem))}Mi` },
    },
    securityContext: {
      runAsNonRoot: true,
      runAsUser: DOWNLOAD_UID,
      runAsGroup: DOWNLOAD_UID,
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ['ALL'] },
    },
    terminationMessagePolicy: 'FallbackToLogsOnError',
  }
}
