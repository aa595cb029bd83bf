import { mkdirSync } from 'node:fs'
import { STATE } from '../layout.ts'

/** A volume serves one claim, and is not used again. */
const VOLUMES = 90
/** A volume cannot have both access modes. The others are for data directories. */
const NODE_VOLUMES = 60

/** Creates folders, and returns a default StorageClass with a volume for each. Both nodes see them, like network storage. */
export function createVolumes(): object[] {
  const storageClass = {
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name: 'standard', annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' } },
    provisioner: 'kubernetes.io/no-provisioner',
  }
  const anyNode = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'Exists' }] }
  const volumes = Array.from({ length: VOLUMES }, (_, index) => {
    const path = `${STATE}/volumes/${index}`
    mkdirSync(path, { recursive: true })
    const spec = {
      storageClassName: 'standard',
      capacity: { storage: '10Gi' },
      accessModes: [index < NODE_VOLUMES ? 'ReadWriteOnce' : 'ReadWriteOncePod'],
      local: { path },
      nodeAffinity: { required: { nodeSelectorTerms: [anyNode] } },
    }
    return { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name: `volume-${index}` }, spec }
  })
  return [storageClass, ...volumes]
}
