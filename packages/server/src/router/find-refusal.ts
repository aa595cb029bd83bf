import { predictRefusal } from '@waiter/drivers/kubernetes-refusal'
import type { EffectiveDescription } from '@waiter/services'
import { accessFileContent } from '../config/kubernetes-access-schema.ts'
import { listPlatforms } from '../config/platforms.ts'
import type { Settings } from '../config/schema.ts'
import { readWatchedFile } from '../config/watched-file.ts'

/**
 * Says why a Kubernetes platform would refuse a service. It reads the `access-file` each time, because writes are rare.
 * A router that cannot read the file does not know the grants, and says nothing.
 */
export async function findRefusal(
  settings: Settings,
  platform: string,
  effective: EffectiveDescription,
): Promise<string | undefined> {
  const [, { kubernetes } = {}] = listPlatforms(settings).find(([name]) => name === platform) ?? []
  if (kubernetes === undefined) return undefined
  const path = kubernetes['access-file']
  const file =
    path === undefined
      ? { access: [] }
      : await readWatchedFile({ path, key: 'access-file', schema: accessFileContent }).catch(() => undefined)
  if (file === undefined) return undefined
  return predictRefusal(effective, {
    namespace: kubernetes.namespace,
    access: [...kubernetes.access, ...file.access],
    extraPodFields: kubernetes['extra-pod-fields'],
    defaultImage: kubernetes['default-image'],
  })
}
