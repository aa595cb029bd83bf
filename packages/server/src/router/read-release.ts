import type { ClusterReleases } from '@waiter/protocol/releases'
import { BUILD_LIMITS, readParts } from '@waiter/releases'
import type { ReadRelease } from '@waiter/router'
import { createBufferSweeper } from '@waiter/store/port'

/** Lets a router read the files of releases. The archive of an image has only its layers, so it is not read. */
export function readReleases(releases: ClusterReleases | undefined): ReadRelease {
  return async function* (id) {
    if (releases === undefined || (await releases.find([id])).get(id)?.build?.image !== undefined) return
    const sweep = createBufferSweeper()
    for await (const part of readParts(releases.read(id), BUILD_LIMITS)) {
      yield part
      if (part instanceof Uint8Array) sweep(part.length)
    }
  }
}
