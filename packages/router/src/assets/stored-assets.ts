import { BoundedMap, type Logger } from '@waiter/base'
import { type Asset, placeFile, readAssetPath, type Site } from '@waiter/services/assets'
import { ASSET_LIMITS, ENTRY_BYTES } from './asset-limits.ts'
import type { SizedCache } from './sized-cache.ts'

/** Yields each entry of a release, and then the pieces of its content. It yields nothing for an image. */
export type ReadRelease = (
  id: string,
) => AsyncIterable<{ readonly path: string; readonly kind: string; readonly bytes: number } | Uint8Array>

/** A release is not read again for this long, after a failure or because the cache has dropped its files. */
const READ_AGAIN_MS = 10_000
const READS_AT_ONCE = 3
const RELEASES_MAX = 1_000

/** The assets in one release. */
export interface Listing {
  readonly paths: ReadonlySet<string>
  /** The top folders of URLs from which the release serves nothing but these paths. */
  readonly folders: ReadonlySet<string>
}

interface Candidate {
  readonly asset: Asset
  readonly page: string | undefined
  readonly pieces: Uint8Array[]
}

export interface StoredAssetsOptions {
  readonly readRelease: ReadRelease
  readonly contents: SizedCache<Uint8Array>
  readonly listings: SizedCache<Listing>
  readonly nowMs: () => number
  readonly log: Logger
}

/** Takes assets from the archives of releases. It reads no archive again for an invented name. */
export class StoredAssets {
  readonly #options: StoredAssetsOptions
  readonly #reads = new BoundedMap<string, { readonly done: Promise<void>; againAtMs: number }>(RELEASES_MAX)
  /** The last read of each queue. A new one joins the first queue, which then becomes the last. */
  readonly #queues = Array.from({ length: READS_AT_ONCE }, () => Promise.resolve())

  constructor(options: StoredAssetsOptions) {
    this.#options = options
  }

  /** Returns the content, `absent` if the version surely has no such asset, or undefined if only its code can tell. */
  async find(release: string, site: Site, { path }: Asset): Promise<Uint8Array | 'absent' | undefined> {
    const key = `${release} ${site.folder}`
    const paths = site.prefixes.flatMap(prefix => (path.startsWith(`${prefix}/`) ? path.slice(prefix.length) : []))
    const look = (): Uint8Array | 'absent' | 'unsure' | undefined => {
      const listing = this.#options.listings.get(key)
      if (listing === undefined) return undefined
      const listed = paths.find(one => listing.paths.has(one))
      if (listed !== undefined) return this.#options.contents.get(`${key} ${listed}`)
      return paths.some(one => listing.folders.has(folderOf(one, site))) ? 'absent' : 'unsure'
    }
    const found = look() ?? (await this.#readOnce(release, site, key).then(look))
    return found === 'unsure' ? undefined : found
  }

  #readOnce(release: string, site: Site, key: string): Promise<void> {
    const { nowMs, log } = this.#options
    const known = this.#reads.get(key)
    if (known !== undefined && nowMs() < known.againAtMs) return known.done
    const done = this.#queues
      .shift()!
      .then(() => this.#read(release, site, key))
      .catch(error => log.warn({ err: error, release }, 'could not read the assets of an earlier version'))
      .then(() => {
        read.againAtMs = nowMs() + READ_AGAIN_MS
      })
    this.#queues.push(done)
    const read = { done, againAtMs: Number.POSITIVE_INFINITY }
    this.#reads.setNewest(key, read)
    return read.done
  }

  async #read(release: string, site: Site, key: string): Promise<void> {
    const { contents, listings, readRelease } = this.#options
    const { candidates, pages, isWhole } = await collect(readRelease(release), site)
    const paths = new Set<string>()
    for (const { asset, page, pieces } of candidates) {
      if (page !== undefined && !pages.has(page)) continue
      // `Buffer.concat` may return a part of a shared pool, which would all stay in memory.
      const content = new Uint8Array(Buffer.concat(pieces.splice(0)))
      contents.set(`${key} ${asset.path}`, content, content.length + ENTRY_BYTES)
      paths.add(asset.path)
    }
    const folders = new Set(isWhole ? ['', ...[...paths].map(path => folderOf(path, site))] : [])
    listings.set(key, { paths, folders }, [...paths].join().length * 2 + ENTRY_BYTES)
  }
}

/** A static site serves nothing but its files, so all of it counts as one folder. */
function folderOf(path: string, { folder }: Site): string {
  return folder === undefined ? path.slice(0, path.indexOf('/', 1) + 1) || path : ''
}

/** Picks the assets from an archive. `isWhole` is false if a script, a style or a font may be missing. */
async function collect(parts: ReturnType<ReadRelease>, site: Site) {
  const room: Record<'code' | 'picture', number> = {
    code: ASSET_LIMITS.codeBytesMax,
    picture: ASSET_LIMITS.pictureBytesMax,
  }
  const [candidates, pages] = [[] as Candidate[], new Set<string>()]
  let [current, isWhole] = [undefined as Candidate | undefined, true]
  for await (const part of parts) {
    if (part instanceof Uint8Array) {
      current?.pieces.push(new Uint8Array(part))
      continue
    }
    current = undefined
    // Archives are sorted. Next.js gives a route under four seconds, and reading the dependencies can take longer.
    if (part.path === 'node_modules' && site.folder === undefined && candidates.length > 0) break
    if (/(?:build|dist)\/index\.html$/.test(part.path)) pages.add(part.path)
    const file = placeFile(part.path, site)
    const asset = file && readAssetPath(file.path)
    if (file === undefined || asset === undefined) continue
    const [kind, bytes] = [asset.isPicture ? 'picture' : 'code', part.bytes + ENTRY_BYTES] as const
    if (part.kind === 'file' && part.bytes <= ASSET_LIMITS.fileBytesMax && bytes <= room[kind]) {
      room[kind] -= bytes
      current = { asset, page: file.page, pieces: [] }
      candidates.push(current)
    } else isWhole &&= asset.isPicture
  }
  return { candidates, pages, isWhole }
}
