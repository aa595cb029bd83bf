/** A file that a bundler has named after its content, so that the name means the same in every version. */
export interface Asset {
  /** The decoded path. */
  readonly path: string
  readonly type: string
  /** True for a picture. An application may make one up for each request, so old code is never asked for it. */
  readonly isPicture: boolean
}

const PATH_CHARS_MAX = 512
const TYPES: ReadonlyMap<string, string> = new Map([
  ['js', 'text/javascript; charset=utf-8'],
  ['mjs', 'text/javascript; charset=utf-8'],
  ['css', 'text/css; charset=utf-8'],
  ['wasm', 'application/wasm'],
  ...['woff2', 'woff', 'ttf', 'otf'].map(name => [name, `font/${name}`] as const),
  ...['png', 'jpeg', 'gif', 'webp', 'avif'].map(name => [name, `image/${name}`] as const),
  ['jpg', 'image/jpeg'],
  ['svg', 'image/svg+xml'],
])
/** No segment is hidden or leads upwards, and none has a character to which a server could give a meaning. */
const PLAIN_PATH = /^(?:\/[\w~@()[\]+$=,-][\w.~@()[\]+$=,-]*)+$/
/** Frameworks put only files with unique names into these folders. */
const HASHED_FOLDER = /\/(?:_next\/static|_app\/immutable|_nuxt|_astro)\//
const BUNDLER_FOLDER = /\/(?:assets|media|packs)\//
const HEX_HASH = /(?:^|[-._])(?=\d*[a-f])(?=[a-f]*\d)[0-9a-f]{8,}(?:[-._]|$)/
/** Vite, Rollup and esbuild end a name with eight characters. */
const SHORT_HASH = /.[-.]([\w-]{8})$/

/** Returns undefined unless the path of a URL names a script, a style, a font or a picture with a hash in its name. */
export function readAssetPath(rawPath: string): Asset | undefined {
  const dot = rawPath.lastIndexOf('.')
  const type = dot < 0 || rawPath.length > PATH_CHARS_MAX ? undefined : TYPES.get(rawPath.slice(dot + 1))
  if (type === undefined) return undefined
  const path = rawPath.replace(/%(?:2[489bc]|3d|40|5[bd]|7e)/gi, decodeURIComponent)
  if (!PLAIN_PATH.test(path)) return undefined
  const isPicture = type.startsWith('image/')
  return HASHED_FOLDER.test(path) || hasHash(path, isPicture) ? { path, type, isPicture } : undefined
}

/** People remove pictures on purpose, and give them names such as `photo-20240101`. So those must be surely a bundler's. */
function hasHash(path: string, isPicture: boolean): boolean {
  const isBundled = BUNDLER_FOLDER.test(path)
  if (isPicture && !isBundled) return false
  const stem = path.slice(path.lastIndexOf('/') + 1, path.lastIndexOf('.'))
  if (HEX_HASH.test(stem)) return true
  const [, hash] = SHORT_HASH.exec(stem.replace(/\.(?:chunk|bundle|min)$/, '')) ?? []
  if (hash === undefined) return false
  if (isPicture) return /[a-z]/.test(hash) && /.[A-Z]/.test(hash)
  return isBundled || /\d|.[A-Z]/.test(hash)
}
