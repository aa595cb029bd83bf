import type { Logger } from '@waiter/base'
import type { AccessSource } from '@waiter/drivers/kubernetes'
import { listPlatforms } from './platforms.ts'
import type { Settings } from './schema.ts'

/** The `access-file` of each Kubernetes platform that has one, by the name of the platform. */
export type AccessFiles = ReadonlyMap<string, AccessSource>

/**
 * Follows the access files from the start of a control process. So a node that becomes the leader while a file is
 * unusable has its last good content.
 *
 * @throws WaiterError `WTR_CONFIG` if a file is unusable
 */
export async function openAccessFiles(settings: Settings, log: Logger, checkIntervalMs?: number): Promise<AccessFiles> {
  const files = new Map<string, AccessSource>()
  for (const [name, { kind, kubernetes }] of listPlatforms(settings)) {
    const path = kubernetes['access-file']
    if (kind !== 'kubernetes' || path === undefined) continue
    const [{ WatchedFile }, { accessFileContent: schema }] = await Promise.all([
      import('./watched-file.ts'),
      import('./kubernetes-access-schema.ts'),
    ])
    const key = `Platform ${name}: access-file`
    files.set(name, await WatchedFile.open({ path, key, schema, checkIntervalMs, log }))
  }
  return files
}
