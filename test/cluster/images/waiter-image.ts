import { cpSync, existsSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { findNode } from '@waiter/testkit'
import { run } from '../../support/namespaces/commands.ts'
import { createLayer } from '../../support/namespaces/layers.ts'
import { COMMITS, LATEST_RELEASE, type Release, ROOT, unpackPrograms } from '../../support/released.ts'
import { pushFolder, pushImage } from './registry.ts'
import { IMAGES } from './test-images.ts'

const CACHE = join(ROOT, 'node_modules/.cache/cluster')
/** `.ci/run` builds the image beside the end-to-end tests, which leave it so little CPU that it may take as long as they do. */
const BUILD_MS_MAX = 2_700_000

/** Returns the folder with the files of a release, as its commit has them. */
export function sourceOf(release: Release): string {
  return join(CACHE, COMMITS[release])
}

function imageOf(release: Release): string {
  return `${sourceOf(release)}-image`
}

export function buildWaiterImage(): Promise<void> {
  return buildImage(ROOT, join(CACHE, 'image'))
}

/** Builds only the stand-in for the Dockerfile's base image, and returns the name by which Buildah finds it. */
export async function buildBaseImage(): Promise<string> {
  await buildImage(ROOT, join(CACHE, 'base'), process.execPath, 'base')
  return `dir:${join(CACHE, 'base')}`
}

/** Builds the image of a release, unless an earlier run has. It needs the commit in the Git history. */
export async function buildReleasedImage(release: Release = LATEST_RELEASE): Promise<void> {
  if (existsSync(join(imageOf(release), 'manifest.json'))) return
  mkdirSync(sourceOf(release), { recursive: true })
  const unpack = 'git archive "$0" | tar --extract --directory "$1"'
  await run('bash', ['-o', 'pipefail', '-c', unpack, COMMITS[release], sourceOf(release)], { cwd: ROOT })
  await buildImage(sourceOf(release), imageOf(release), findNode(unpackPrograms(release).path))
}

/** The build downloads packages, so it runs outside the cluster. */
async function buildImage(
  source: string,
  image: string,
  node = process.execPath,
  ...only: [] | ['base']
): Promise<void> {
  const script = join(import.meta.dirname, 'build-image.sh')
  await run('bash', [script, node, CACHE, image, ...only], { cwd: source, timeoutMs: BUILD_MS_MAX })
}

/** Pushes the image of a release. Its tag is the version. */
export async function pushReleasedImage(release: Release = LATEST_RELEASE): Promise<void> {
  await pushFolder(IMAGES.waiter.replace(/dev$/, release), imageOf(release))
}

export async function pushWaiterImage(): Promise<string> {
  await pushFolder(IMAGES.waiter, join(CACHE, 'image'))
  return IMAGES.waiter
}

/** Pushes the built image with the programs in `dist` on top. The tag is new, because nodes pull a tag only once. */
export async function refreshWaiterImage(): Promise<string> {
  const layer = await createLayer(root =>
    cpSync(join(ROOT, 'dist'), join(root, 'opt/waiter/dist'), { recursive: true }),
  )
  const image = `${IMAGES.waiter}-${Date.now()}`
  await pushImage(image, { from: IMAGES.waiter, layers: [layer] })
  return image
}
