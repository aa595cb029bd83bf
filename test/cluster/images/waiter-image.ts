import { cpSync, existsSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT } from '../../../scripts/lib/install.mjs'
import { ensureBuilt } from '../../../scripts/lib/programs.mjs'
import { run } from '../../support/namespaces/commands.ts'
import { createLayer } from '../../support/namespaces/layers.ts'
import { COMMITS, LATEST_RELEASE } from '../../support/released.ts'
import { pushFolder, pushImage } from './registry.ts'
import { IMAGES } from './test-images.ts'

const CACHE = join(ROOT, 'node_modules/.cache/cluster')
/** `.ci/run` builds the image beside the end-to-end tests, which leave it a small share of the CPU. */
const BUILD_MS_MAX = 900_000

/** The files of the latest release, as its commit has them. */
export const RELEASED_SOURCE: string = join(CACHE, COMMITS[LATEST_RELEASE])
const RELEASED_IMAGE = `${RELEASED_SOURCE}-image`

export function buildWaiterImage(): Promise<void> {
  return buildImage(ROOT, join(CACHE, 'image'))
}

/** Builds the image of the latest release, unless an earlier run has. It needs the commit in the Git history. */
export async function buildReleasedImage(): Promise<void> {
  if (existsSync(join(RELEASED_IMAGE, 'manifest.json'))) return
  mkdirSync(RELEASED_SOURCE, { recursive: true })
  const unpack = 'git archive "$0" | tar --extract --directory "$1"'
  await run('bash', ['-o', 'pipefail', '-c', unpack, COMMITS[LATEST_RELEASE], RELEASED_SOURCE], { cwd: ROOT })
  await buildImage(RELEASED_SOURCE, RELEASED_IMAGE)
}

/** The build downloads packages, so it runs outside the cluster. */
async function buildImage(source: string, image: string): Promise<void> {
  const script = join(import.meta.dirname, 'build-image.sh')
  await run('bash', [script, process.execPath, CACHE, image], { cwd: source, timeoutMs: BUILD_MS_MAX })
}

/** Pushes the image of the latest release. Its tag is the version. */
export async function pushReleasedImage(): Promise<void> {
  await pushFolder(IMAGES.waiter.replace(/dev$/, LATEST_RELEASE), RELEASED_IMAGE)
}

export async function pushWaiterImage(): Promise<string> {
  await pushFolder(IMAGES.waiter, join(CACHE, 'image'))
  return IMAGES.waiter
}

/** Pushes the built image with this checkout's programs on top. The tag is new, because nodes pull a tag only once. */
export async function refreshWaiterImage(): Promise<string> {
  if (!ensureBuilt()) throw new Error('The sources cannot be built.')
  const layer = await createLayer(root =>
    cpSync(join(ROOT, 'dist'), join(root, 'opt/waiter/dist'), { recursive: true }),
  )
  const image = `${IMAGES.waiter}-${Date.now()}`
  await pushImage(image, { from: IMAGES.waiter, layers: [layer] })
  return image
}
