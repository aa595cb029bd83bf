import { join } from 'node:path'
import { type CancelTimer, HOUR_MS } from '@waiter/base'
import { type HostEngine, unlessGone } from '@waiter/drivers/container-parts'
import type { StartStep } from '@waiter/drivers/process-parts'
import type { EngineBuilder } from '../../host/releases/builds.ts'
import type { ReleaseHost } from '../../host/releases/release-host.ts'
import { BuildLabels } from './build-labels.ts'
import { BuiltImageStep } from './built-image-step.ts'
import { BuiltImages } from './built-images.ts'
import { ImageBuilder, type ImageBuilderParts } from './image-builder.ts'

/** How long the layers of a build are kept for later builds, unless they are part of a stored image. */
export const BUILD_CACHE_KEPT_MS: number = 24 * HOUR_MS
const SWEEP_EVERY_MS = HOUR_MS
const PRUNE_MS_MAX = 600_000

/** The parts of a host that build images and provide them for starts. */
export interface ImageBuilds {
  readonly builder: EngineBuilder
  readonly startStep: StartStep
}

/** Opens the builds of images, and removes unused images and what a crash has left until the host stops. */
export function openImageBuilds(
  engine: HostEngine,
  host: ReleaseHost,
  options: Pick<ImageBuilderParts, 'pulls' | 'pidsMax'>,
): ImageBuilds {
  const { clock, log, signal } = host
  const folder = join(host.directories.root, 'images')
  const images = new BuiltImages(engine, host, folder)
  const labels = new BuildLabels(engine.ownerId, join(folder, 'cache-secret'))
  let sweeps = Promise.resolve()
  let isQueued = false
  let cancelTimer: CancelTimer | undefined
  const sweep = (): void => {
    if (isQueued || signal.aborted) return
    isQueued = true
    cancelTimer?.()
    cancelTimer = clock.schedule(SWEEP_EVERY_MS, sweep)
    sweeps = sweeps
      .then(async () => {
        isQueued = false
        await removeLeftovers(engine, host, labels)
        await images.sweep()
      })
      .catch(err => void (signal.aborted || log.warn({ err }, 'cannot remove the unused images of builds')))
  }
  const unsubscribe = host.releases.onCollect(sweep)
  signal.addEventListener('abort', () => {
    unsubscribe()
    cancelTimer?.()
  })
  sweep()
  return {
    builder: new ImageBuilder({ engine, host, images, labels, ...options }),
    startStep: new BuiltImageStep(host, images),
  }
}

/** Removes the containers of steps that are older than any build may be, and old layers that no tag holds. */
async function removeLeftovers({ client }: HostEngine, host: ReleaseHost, labels: BuildLabels): Promise<void> {
  const { clock, buildMsMax, signal } = host
  const query = { all: 1, filters: { label: labels.ofSteps } }
  const steps = await client.json<{ Id: string; Created: number }[]>({
    method: 'GET',
    path: '/containers/json',
    query,
    signal,
  })
  for (const { Id, Created } of steps) {
    if (clock.wallMs() - Created * 1000 <= buildMsMax) continue
    await unlessGone(client.json({ method: 'DELETE', path: `/containers/${Id}`, query: { force: 1, v: 1 }, signal }))
  }
  const until = String(Math.floor((clock.wallMs() - BUILD_CACHE_KEPT_MS) / 1000))
  const filters = { dangling: ['true'], label: labels.ofImages, until: [until] }
  await client.json({ method: 'POST', path: '/images/prune', query: { filters }, timeoutMs: PRUNE_MS_MAX, signal })
}
