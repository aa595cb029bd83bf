// Writes images to a test registry. Layers are not compressed, because that costs more than sending them.
import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { assertIsolated } from './keeper.ts'

const OCI = 'application/vnd.oci.image'
const MANIFEST = `${OCI}.manifest.v1+json`
const DOCKER_TYPES: Readonly<Record<string, string>> = {
  [MANIFEST]: 'application/vnd.docker.distribution.manifest.v2+json',
  [`${OCI}.config.v1+json`]: 'application/vnd.docker.container.image.v1+json',
  [`${OCI}.layer.v1.tar`]: 'application/vnd.docker.image.rootfs.diff.tar',
}

interface Descriptor {
  readonly mediaType: string
  readonly digest: string
  readonly size: number
}

interface Manifest {
  readonly config: Descriptor
  readonly layers: readonly Descriptor[]
}

export interface Registry {
  /** The names of its images begin with this. */
  readonly name: string
  readonly url: string
  readonly login?: { readonly username: string; readonly password: string }
}

export interface ImageContent {
  /** An image of the registry to begin with. */
  readonly from?: string
  /** Docker's format of manifests keeps fields that OCI does not know, such as `OnBuild`. */
  readonly format?: 'docker'
  /** Tar archives. */
  readonly layers?: readonly Buffer[]
  /** Fields of the OCI configuration, such as `Entrypoint`, `Cmd` and `User`. `Env` adds to the variables. */
  readonly config?: { readonly Env?: readonly string[]; readonly [field: string]: unknown }
}

/**
 * Creates an image such as `registry.test/shop:latest`, or moves its tag.
 *
 * @returns its digest
 */
export async function pushImage(
  registry: Registry,
  image: string,
  { from, layers = [], config = {}, format }: ImageContent,
): Promise<string> {
  const { repository, tag } = parseName(registry, image)
  const base = from === undefined ? undefined : await borrowImage(registry, from, repository)
  const all = [...(base?.layers ?? [])]
  for (const layer of layers) all.push(await pushBlob(registry, repository, `${OCI}.layer.v1.tar`, layer))
  const description = {
    os: 'linux',
    architecture: process.arch === 'x64' ? 'amd64' : process.arch,
    config: { ...base?.config, ...config, Env: [...(base?.config.Env ?? []), ...(config.Env ?? [])] },
    rootfs: { type: 'layers', diff_ids: all.map(layer => layer.digest) },
    // Buildah builds only on an image whose history lists its layers.
    history: all.map(() => ({ created: '2000-01-01T00:00:00Z', created_by: 'test' })),
  }
  const descriptor = await pushBlob(
    registry,
    repository,
    `${OCI}.config.v1+json`,
    Buffer.from(JSON.stringify(description)),
  )
  const typeOf = (oci: string): string => (format === 'docker' ? (DOCKER_TYPES[oci] ?? oci) : oci)
  const manifest = { schemaVersion: 2, mediaType: MANIFEST, config: descriptor, layers: all }
  const body = JSON.stringify(manifest, (key, value) => (key === 'mediaType' ? typeOf(value) : value))
  await call(registry, `/v2/${repository}/manifests/${tag}`, {
    method: 'PUT',
    headers: { 'content-type': typeOf(MANIFEST) },
    body,
  })
  return digestOf(body)
}

/** Pushes the image in a folder that `buildah push --disable-compression IMAGE dir:FOLDER` has written. */
export async function pushFolder(registry: Registry, image: string, folder: string): Promise<string> {
  const read = ({ digest }: Descriptor) => readFile(`${folder}/${digest.replace('sha256:', '')}`)
  const manifest: Manifest = JSON.parse(await readFile(`${folder}/manifest.json`, 'utf8'))
  const { config } = JSON.parse(String(await read(manifest.config)))
  return pushImage(registry, image, { layers: await Promise.all(manifest.layers.map(read)), config })
}

/** Reads an image, and makes its layers available in another repository. */
async function borrowImage(registry: Registry, image: string, target: string) {
  const { repository, tag } = parseName(registry, image)
  const response = await call(registry, `/v2/${repository}/manifests/${tag}`, { headers: { accept: MANIFEST } })
  const { config, layers } = (await response.json()) as Manifest
  for (const { digest } of layers)
    await call(registry, `/v2/${target}/blobs/uploads/?mount=${digest}&from=${repository}`, { method: 'POST' })
  const description = await (await call(registry, `/v2/${repository}/blobs/${config.digest}`)).json()
  return { layers, config: (description as Required<ImageContent>).config }
}

async function pushBlob(registry: Registry, repository: string, mediaType: string, body: Buffer): Promise<Descriptor> {
  const digest = digestOf(body)
  const upload = await call(registry, `/v2/${repository}/blobs/uploads/`, { method: 'POST' })
  await call(registry, `${upload.headers.get('location')}&digest=${digest}`, { method: 'PUT', body })
  return { mediaType, digest, size: body.length }
}

async function call(registry: Registry, path: string, request: RequestInit = {}): Promise<Response> {
  assertIsolated()
  const headers = new Headers(request.headers)
  if (registry.login)
    headers.set('authorization', `Basic ${btoa(`${registry.login.username}:${registry.login.password}`)}`)
  const response = await fetch(new URL(path, registry.url), {
    ...request,
    headers,
    signal: AbortSignal.timeout(120_000),
  })
  if (!response.ok) throw new Error(`The registry answered ${response.status} to ${path}: ${await response.text()}`)
  return response
}

function parseName(registry: Registry, image: string): { repository: string; tag: string } {
  const [, name, repository, tag] = /^([^/]+)\/(.+):(.+)$/.exec(image) ?? []
  if (name !== registry.name || !repository || !tag)
    throw new Error(`${image} is not of the form ${registry.name}/NAME:TAG.`)
  return { repository, tag }
}

function digestOf(content: Buffer | string): string {
  return `sha256:${createHash('sha256').update(content).digest('hex')}`
}
