import { dataUnavailable, schedulerError } from '@waiter/schedulers'
import { DATA_PROBLEMS, dataClaimOf, nameVolumeClaim, type ServiceDefinition } from '@waiter/services'
import { CONTAINER_DATA_PATH, expandDataVariable, KEPT_HOME, nameKept, withoutSlash } from '@waiter/services/data'
import { wrapForKeptPaths } from './kept-script.ts'
import { type IdOptions, RELEASE_DIRECTORY } from './release-fields.ts'

const VOLUME = 'waiter-data'
/** The user of an image is unknown, so the files belong to a group that Kubernetes gives to every process of the pod. */
const DATA_GROUP = 65_532

/** The fields that `data-directory` and `keep` add to a pod and to its container. */
export interface VolumeFields {
  readonly volumes: readonly object[]
  readonly volumeMounts: readonly object[]
  readonly variables: Readonly<Record<string, string>>
  readonly securityContext: object
  wrap(command: string): string
}

const NONE: VolumeFields = { volumes: [], volumeMounts: [], variables: {}, securityContext: {}, wrap: text => text }

/**
 * Mounts the claim of a service's token, which `DataClaims` creates. The volume has `files` for `$WAITER_DATA`, and a
 * directory in `paths` for each kept path of the image.
 *
 * @throws WaiterError if the pod could not keep one of its paths
 */
export function renderDataVolume(definition: ServiceDefinition, { hasAssignedIds }: IdOptions): VolumeFields {
  const claim = dataClaimOf(definition)
  if (claim === undefined) return NONE
  const { keep = [], env, cmd, release } = definition.effective
  const linked = keep.filter(path => !path.startsWith('/'))
  const besideCode = linked.find(path => path !== KEPT_HOME)
  if (besideCode !== undefined && release === undefined)
    throw dataUnavailable(DATA_PROBLEMS.noRelease(claim.token, besideCode))
  if (linked.length > 0 && cmd === '')
    throw schedulerError('WTR_UNSUPPORTED_SERVICE', `A pod needs a cmd to keep ${linked[0]}. Set cmd.`)
  const places = { data: CONTAINER_DATA_PATH, release: release && RELEASE_DIRECTORY }
  return {
    volumes: [{ name: VOLUME, persistentVolumeClaim: { claimName: nameVolumeClaim(claim) } }],
    volumeMounts: [
      { name: VOLUME, mountPath: CONTAINER_DATA_PATH, subPath: 'files' },
      ...keep
        .filter(path => path.startsWith('/'))
        .map(path => ({ name: VOLUME, mountPath: withoutSlash(path), subPath: `paths/${nameKept(path)}` })),
    ],
    variables: { ...expandDataVariable(env, CONTAINER_DATA_PATH), WAITER_DATA: CONTAINER_DATA_PATH },
    // Otherwise the kubelet would change the mode of every file at every start.
    securityContext: { ...(hasAssignedIds ? {} : { fsGroup: DATA_GROUP }), fsGroupChangePolicy: 'OnRootMismatch' },
    wrap: command => wrapForKeptPaths(command, keep, places),
  }
}
