import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { ServiceId } from '@waiter/base'
import type { ReleaseId } from '@waiter/releases'
import { listFiles } from '../kept/list-files.ts'
import type { ReleaseDirectories } from '../releases/release-directories.ts'
import { TaskRecords } from '../tasks/task-records.ts'

const TRASH_POLL_MS = 100
const TRASH_POLLS_MAX = 600

/**
 * Removes the unpacked releases that nothing uses. These stay: the one that each token has used last, because a full
 * disk has no room to unpack it again, and those in which an application has written files.
 *
 * @param dataDir the directory of the host's scheduler
 * @returns the releases whose directories are in use or have such files
 */
export async function freeReleases(
  directories: ReleaseDirectories,
  dataDir: string,
  hasService: (id: ServiceId) => boolean,
): Promise<readonly ReleaseId[]> {
  const tasks = new TaskRecords(join(dataDir, 'tasks'))
  const isNeeded = async (name: string): Promise<boolean> => {
    const marker = directories.findMarker(name)
    // No record says in which directory a task runs.
    const hasTasks = tasks.list().some(({ id }) => !id.startsWith('.') && !tasks.isFinished(id))
    if (marker === undefined || hasTasks || marker.services.some(hasService)) return true
    const files = await listFiles(directories.pathOf(name))
    return files.some(({ changedAtMs }) => changedAtMs > (marker.completedAtMs ?? 0))
  }
  const held: ReleaseId[] = []
  for (const ofTenant of Map.groupBy(directories.listByUse(), ({ name }) => name.split('-')[0]).values())
    for (const [place, { name, release }] of ofTenant.entries()) {
      const outcome = await directories.claims.holdIfFree(name, async claim => {
        const isHeld = await isNeeded(name)
        const isUsedSince = directories.findMarker(name)?.usedAtMs !== ofTenant[place]?.usedAtMs
        if (!isHeld && !isUsedSince && place > 0) directories.discard(name, claim)
        return isHeld
      })
      if (outcome?.result !== false) held.push(release)
    }
  return held
}

/** Waits a while for the files that claims remove in the background. */
export async function waitForTrash({ root }: ReleaseDirectories): Promise<void> {
  for (let left = TRASH_POLLS_MAX; left > 0 && readdirSync(join(root, 'trash')).length > 0; left--)
    await pause(TRASH_POLL_MS)
}
