import { schedulerError } from '@waiter/schedulers'
import { cpuLimitOf, type EffectiveDescription, type Language } from '@waiter/services'
import { assertDownloadable, downloadUrlOf, type ReleaseSource } from '../../release-download.ts'
import { type AccessPolicy, namespaceOf } from './access.ts'
import { COPY_NODE_SCRIPT, DOWNLOAD_SCRIPT } from './download-script.ts'

/** The name of the init container that downloads a release, and of the volume that holds it. */
export const RELEASE_CONTAINER = 'waiter-release'
/** The name of the container with a task's keeper, and of the volume with its pipes. */
export const KEEPER_CONTAINER = 'waiter-task'
export const LINKS_CONTAINER = 'waiter-links'
export const RELEASE_MOUNT_PATH = '/waiter'
/** The directory in which the command of a service with a release starts. */
export const RELEASE_DIRECTORY: string = `${RELEASE_MOUNT_PATH}/release`
const COPIED_NODE = `${RELEASE_MOUNT_PATH}/node`
const WITH_LIBRARY = `LD_LIBRARY_PATH="\${LD_LIBRARY_PATH:+$LD_LIBRARY_PATH:}${COPIED_NODE}/lib"`
/** The copy comes last, so an image with its own Node keeps using that. It is left out if it cannot run, as on Alpine. */
export const USE_COPIED_NODE: string = `${WITH_LIBRARY} ${COPIED_NODE}/bin/node -v >/dev/null 2>&1 && export PATH="$PATH:${COPIED_NODE}/bin" ${WITH_LIBRARY}; `
export const RELEASE_MOUNT: object = { name: RELEASE_CONTAINER, mountPath: RELEASE_MOUNT_PATH }
export const RELEASE_VOLUME: object = { name: RELEASE_CONTAINER, emptyDir: {} }
/**
 * Goes before the command of a release. A shell that is the first process of a container passes no SIGTERM on, so
 * deployed code would always be killed at the end of its grace period. As on a host, all its processes get the signal.
 */
export const RELEASE_SHELL: readonly string[] = [
  '/bin/sh',
  '-c',
  `[ $$ = 1 ] || exec "$@"
trap 'kill -TERM -1; while kill -0 -1 2>/dev/null; do sleep 0.1; done; exit 143' TERM
"$@" & wait $!`,
  'waiter',
]
/**
 * CRI-O makes the working directory the home of a user whom the image does not know. Caches and logs would then become
 * part of a build's result, and a static site would serve them.
 */
export const MOVE_HOME: string = `[ "$HOME" != ${RELEASE_DIRECTORY} ] || { export HOME=${RELEASE_MOUNT_PATH}/home; mkdir -p "$HOME"; }; `
/** Waiter's own containers run as this user and group, whichever user their image has. */
const OWN_IDS = { runAsUser: 65_532, runAsGroup: 65_532 }
/** Node and tar need this much memory, even if the service needs less. */
export const DOWNLOAD_MEM_MB_MIN = 128

interface Requests {
  readonly cpu: string
  readonly memory: string
}

export interface IdOptions {
  /** If true, the cluster assigns user and group ids and refuses others, as OpenShift does. So Waiter names none. */
  readonly hasAssignedIds?: boolean
}

export interface PodReleaseSource extends ReleaseSource {
  /** An image with Node and tar. It runs the download, the keepers of tasks, and services that have no other image. */
  readonly image: string
  readonly languageImages?: Readonly<Partial<Record<Language, string>>>
}

/** @throws WaiterError `WTR_UNSUPPORTED_SERVICE` if the service has a release that its pods cannot or may not get */
export function assertPodRelease(
  effective: EffectiveDescription,
  options: AccessPolicy & { readonly releases?: PodReleaseSource | undefined },
): void {
  assertDownloadable(effective, options.releases, true)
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
 * Creates the init container that downloads and unpacks a release.
 *
 * @param requests those of the service's container. Equal requests leave the pod's size unchanged, and satisfy a quota.
 */
export function createDownloadContainer(
  effective: Pick<EffectiveDescription, 'mem' | 'pod-template'> & { readonly release: string },
  source: PodReleaseSource,
  requests: Requests,
  options: IdOptions & { readonly copiesNode: boolean },
): object {
  const { release, mem } = effective
  return {
    name: RELEASE_CONTAINER,
    image: source.image,
    command: ['node', '-e', DOWNLOAD_SCRIPT + (options.copiesNode ? COPY_NODE_SCRIPT : '')],
    workingDir: RELEASE_MOUNT_PATH,
    env: [
      { name: 'WAITER_RELEASE', value: release },
      { name: 'WAITER_RELEASE_URL', value: downloadUrlOf(release, source) },
    ],
    volumeMounts: [RELEASE_MOUNT],
    ...createOwnContainer(effective, requests, Math.max(DOWNLOAD_MEM_MB_MIN, Math.ceil(mem)), options),
  }
}

export function isOwnContainer(name: string): boolean {
  return name === RELEASE_CONTAINER || name === KEEPER_CONTAINER || name === LINKS_CONTAINER
}

/**
 * Returns the fields that Waiter's own containers share. They meet the `restricted` Pod Security Standard, and have the
 * CPU limit of the service's container, which a quota may require.
 */
export function createOwnContainer(
  { 'pod-template': template }: Pick<EffectiveDescription, 'pod-template'>,
  requests: Requests,
  memMbMax: number,
  { hasAssignedIds }: IdOptions,
): object {
  return {
    resources: { requests, limits: { cpu: cpuLimitOf(template), memory: `${memMbMax}Mi` } },
    securityContext: {
      runAsNonRoot: true,
      ...(hasAssignedIds ? {} : OWN_IDS),
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ['ALL'] },
    },
    terminationMessagePolicy: 'FallbackToLogsOnError',
  }
}
