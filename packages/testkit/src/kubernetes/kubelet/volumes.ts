import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { ObjectStore } from '../object-store.ts'
import type { Container, Labels, Pod, Volume } from '../objects.ts'
import { CONFIG_MAPS, EVENTS, SECRETS } from '../resources.ts'
import { readData } from './environment.ts'

/**
 * Writes the Secrets and ConfigMaps that a container mounts as files below `root`. As in a real cluster, a missing
 * Secret or ConfigMap is reported only in a Kubernetes Event.
 *
 * @returns whether all are mounted
 */
export function mountVolumes(store: ObjectStore, pod: Pod, { volumeMounts = [] }: Container, root: string): boolean {
  for (const { name, mountPath, subPath } of volumeMounts) {
    try {
      const files = readVolume(
        store,
        pod,
        pod.spec.volumes?.find(volume => volume.name === name),
      )
      for (const [key, value] of Object.entries(files)) {
        if (subPath !== undefined && subPath !== key) continue
        const file = join(root, join('/', mountPath, subPath === undefined ? key : ''))
        mkdirSync(dirname(file), { recursive: true })
        writeFileSync(file, value)
      }
    } catch (error) {
      recordFailure(store, pod, `MountVolume.SetUp failed for volume "${name}" : ${(error as Error).message}`)
      return false
    }
  }
  return true
}

/** A local process has no mounts. So a variable whose value is the path of one gets the directory below `root`. */
export function locateMounts(environment: Labels, { volumeMounts = [] }: Container, root: string): Labels {
  const isDirectory = (path: string): boolean =>
    volumeMounts.some(one => one.mountPath === path && one.subPath === undefined)
  const located = Object.entries(environment).flatMap(([name, path]) =>
    isDirectory(path) ? [[name, join(root, path)] as const] : [],
  )
  for (const [, directory] of located) mkdirSync(directory, { recursive: true })
  return Object.fromEntries(located)
}

function readVolume(store: ObjectStore, { metadata: { namespace = '' } }: Pod, volume: Volume | undefined): Labels {
  const { secret, configMap } = volume ?? {}
  if (secret !== undefined) return readData(store, SECRETS, namespace, { ...secret, name: secret.secretName }) ?? {}
  return (configMap && readData(store, CONFIG_MAPS, namespace, configMap)) ?? {}
}

function recordFailure(store: ObjectStore, { metadata: { namespace = '', name, uid } }: Pod, message: string): void {
  const metadata = { namespace, name: `${name}.failed-mount` }
  const event = {
    apiVersion: 'v1',
    kind: 'Event',
    metadata,
    involvedObject: { kind: 'Pod', namespace, name, uid },
    type: 'Warning',
    reason: 'FailedMount',
    message,
  }
  if (store.get(EVENTS, namespace, metadata.name) === undefined) store.create(EVENTS, event)
}
