/**
 * Serves a directory as a static site: `node serve.mjs [--private] DIRECTORY [PREFIX...]`. `waiter deploy` copies
 * this file into the release, so it may import only Node's own modules.
 */
import { createHash, timingSafeEqual } from 'node:crypto'
import { createReadStream, existsSync, realpathSync } from 'node:fs'
import { realpath, stat } from 'node:fs/promises'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { extname, join, relative } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { createGzip } from 'node:zlib'

interface Page {
  readonly path: string
  readonly bytes: number
  readonly type: string
}

/** The extensions of each content type. */
const EXTENSIONS = {
  'text/html; charset=utf-8': 'html htm',
  'text/css; charset=utf-8': 'css',
  'text/javascript; charset=utf-8': 'js mjs cjs',
  'text/plain; charset=utf-8': 'txt',
  'text/markdown; charset=utf-8': 'md',
  'text/csv; charset=utf-8': 'csv',
  'text/calendar; charset=utf-8': 'ics',
  'text/vtt; charset=utf-8': 'vtt',
  'application/json': 'json map',
  'application/ld+json': 'jsonld',
  'application/manifest+json': 'webmanifest',
  'application/xml': 'xml xsl',
  'application/xhtml+xml': 'xhtml',
  'application/rss+xml': 'rss',
  'application/atom+xml': 'atom',
  'application/yaml': 'yaml yml',
  'application/wasm': 'wasm',
  'application/pdf': 'pdf',
  'application/zip': 'zip',
  'application/gzip': 'gz tgz',
  'application/vnd.apple.mpegurl': 'm3u8',
  'image/svg+xml': 'svg',
  'image/png': 'png',
  'image/jpeg': 'jpg jpeg',
  'image/gif': 'gif',
  'image/webp': 'webp',
  'image/avif': 'avif',
  'image/bmp': 'bmp',
  'image/x-icon': 'ico',
  'font/woff': 'woff',
  'font/woff2': 'woff2',
  'font/ttf': 'ttf',
  'font/otf': 'otf',
  'audio/mpeg': 'mp3',
  'audio/mp4': 'm4a',
  'audio/ogg': 'ogg oga opus',
  'audio/wav': 'wav',
  'audio/flac': 'flac',
  'video/mp4': 'mp4 m4v',
  'video/webm': 'webm',
  'video/ogg': 'ogv',
  'video/quicktime': 'mov',
  'model/gltf+json': 'gltf',
  'model/gltf-binary': 'glb',
}
const TYPES = new Map<string, string>(
  Object.entries(EXTENSIONS).flatMap(([type, names]) => names.split(' ').map(name => [`.${name}`, type] as const)),
)
const COMPRESSIBLE = /^text\/|(?:json|xml|yaml|wasm)$/
const COMPRESSED_BYTES_MIN = 1_024
/** Matches a path with a name that begins with a dot, except `.well-known` at the top. */
const HIDDEN = /(?!^\/\.well-known(?:\/|$))\/\./
/** Longer than the time for which routers keep idle connections, so that the router closes them first. */
const KEEP_ALIVE_MS = 620_000
/** Any answer may change with the next deployment, even a 404 or a redirect. */
const NO_CACHE = { 'cache-control': 'no-cache' }

const isPrivate = process.argv[2] === '--private'
/** A NetworkPolicy guards a pod. Its template keeps the first password, which a new cluster secret would make wrong for good. */
const checksPassword = isPrivate && process.env['KUBERNETES_SERVICE_HOST'] === undefined
/** The prefixes are those of the token's `hosts`. Routers leave them in the path. */
const [directory = '.', ...prefixes] = process.argv.slice(isPrivate ? 3 : 2)
if (!existsSync(join(directory, 'index.html'))) {
  console.error(`Error: the site has no ${join(directory, 'index.html')}.`)
  console.error('In waiter-app.yaml, name the directory of the site (static: DIRECTORY), or a server (cmd: COMMAND).')
  process.exit(1)
}
const root = realpathSync(directory)
/** A site in a directory of its own, such as `dist`, may be a single-page application, unless it has a 404 page. */
const isSinglePage = directory !== '.' && !existsSync(join(root, '404.html'))
/** All instances of a version share this etag. File times differ between hosts, and so they cannot be used. */
const serviceId = process.env['WAITER_SERVICE_ID'] ?? String(Math.random())
const etag = `"${createHash('sha256').update(serviceId).digest('hex').slice(0, 16)}"`
const { WAITER_USERNAME: user, WAITER_PASSWORD: password } = process.env
/** Waiter's credentials for this service. Without a password, no request has them. */
const credentials = password ? Buffer.from(`Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`) : undefined

const server = createServer({ keepAliveTimeout: KEEP_ALIVE_MS }, (request, response) => {
  answer(request, response).catch(() => response.destroy())
})
server.listen(Number(process.env['PORT0'] ?? process.env['PORT']), process.env['HOST'], () =>
  console.log(`Serving ${directory} on port ${(server.address() as { port: number }).port}`),
)

async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
  if (checksPassword && !isFromWaiter(request))
    return refuse(response, 401, { 'www-authenticate': 'Basic realm="instance"' })
  if (request.method !== 'GET' && request.method !== 'HEAD') return refuse(response, 405, { allow: 'GET, HEAD' })
  const [, rawPath = '', query = ''] = /^([^?]*)(.*)$/s.exec(request.url ?? '') ?? []
  const path = decodePath(rawPath)
  if (path === undefined) return refuse(response, 400)
  const isDirectory = path.endsWith('/')
  for (const tried of listPaths(path)) {
    const page = isDirectory ? await find(`${tried}index.html`) : ((await find(tried)) ?? (await find(`${tried}.html`)))
    if (page !== undefined) return await send(request, response, page)
    if (!isDirectory && (await find(`${tried}/index.html`)) !== undefined) {
      // A relative location keeps the client on this host, and below a path prefix of the token.
      const location = `./${rawPath.slice(rawPath.lastIndexOf('/') + 1)}/${query}`
      return refuse(response, 301, { location })
    }
  }
  const isNavigation = request.headers.accept?.includes('text/html') === true
  const isRoute = isSinglePage && isNavigation && !path.includes('/.') && extname(path) === ''
  const fallback = await find(isRoute ? '/index.html' : '/404.html')
  if (fallback === undefined) return refuse(response, 404)
  if (isRoute) return await send(request, response, fallback)
  response.writeHead(404, { ...NO_CACHE, 'content-type': fallback.type, 'content-length': fallback.bytes })
  await pipeline(createReadStream(fallback.path), response)
}

/** Routers of all releases send the credentials in one of these headers, depending on the token. So do health checks. */
function isFromWaiter({ headers }: IncomingMessage): boolean {
  return [headers.authorization, headers['x-waiter-authorization']].some(value => {
    const shown = Buffer.from(String(value))
    return shown.length === credentials?.length && timingSafeEqual(shown, credentials)
  })
}

/** Lists the places to look at: the full path, for a site that has its prefix as a directory, and then the path without it. */
function listPaths(path: string): readonly string[] {
  const matching = prefixes.filter(prefix => `${path}/`.startsWith(`${prefix}/`))
  return [path, ...matching.sort((a, b) => b.length - a.length).map(prefix => path.slice(prefix.length))]
}

function decodePath(rawPath: string): string | undefined {
  try {
    const path = decodeURIComponent(rawPath)
    return path.startsWith('/') && !path.includes('\0') ? path : undefined
  } catch {
    return undefined
  }
}

/** Returns the file at a path, unless the path or the target of a link is hidden or lies outside the site. */
async function find(path: string): Promise<Page | undefined> {
  if (HIDDEN.test(path)) return undefined
  // A link may spell an accent in another form of Unicode than the file's name does, which only a Mac forgives.
  let real: string | undefined
  for (const spelling of new Set([path, path.normalize('NFC'), path.normalize('NFD')]))
    real ??= await realpath(join(root, spelling)).catch(() => undefined)
  if (real === undefined || HIDDEN.test(`/${relative(root, real)}`)) return undefined
  const stats = await stat(real)
  const type = TYPES.get(extname(path).toLowerCase()) ?? 'application/octet-stream'
  return stats.isFile() ? { path: real, bytes: stats.size, type } : undefined
}

async function send(request: IncomingMessage, response: ServerResponse, { path, bytes, type }: Page): Promise<void> {
  const { headers } = request
  const isCompressible = COMPRESSIBLE.test(type) && bytes >= COMPRESSED_BYTES_MIN
  const range = (headers['if-range'] ?? etag) === etag ? parseRange(headers.range, bytes) : undefined
  const isCompressed =
    isCompressible && range === undefined && /\bgzip\b(?!;\s*q=0(?![.\d]*[1-9]))/.test(`${headers['accept-encoding']}`)
  const common = {
    etag: isCompressed ? `W/${etag}` : etag,
    ...NO_CACHE,
    ...(isCompressible && { vary: 'accept-encoding' }),
  }
  if (headers['if-none-match']?.includes(etag)) return void response.writeHead(304, common).end()
  if (range !== undefined && range.start > range.end)
    return refuse(response, 416, { 'content-range': `bytes */${bytes}` })
  response.writeHead(range === undefined ? 200 : 206, {
    ...common,
    'content-type': type,
    'x-content-type-options': 'nosniff',
    'accept-ranges': 'bytes',
    ...(range && { 'content-range': `bytes ${range.start}-${range.end}/${bytes}` }),
    ...(isCompressed
      ? { 'content-encoding': 'gzip' }
      : { 'content-length': range ? range.end - range.start + 1 : bytes }),
  })
  if (request.method === 'HEAD') response.end()
  else if (isCompressed) await pipeline(createReadStream(path), createGzip({ level: 4 }), response)
  else await pipeline(createReadStream(path, range), response)
}

/** Parses a single range of bytes. If it lies beyond the file, its start is after its end. Other ranges are ignored. */
function parseRange(header: string | undefined, bytes: number): { start: number; end: number } | undefined {
  const [, first, last] = /^bytes=(\d*)-(\d*)$/.exec(header ?? '') ?? []
  if (!first && !last) return undefined
  if (!first) return { start: Math.max(0, bytes - Number(last)), end: bytes - 1 }
  return { start: Number(first), end: last ? Math.min(Number(last), bytes - 1) : bytes - 1 }
}

/** Answers with a status and its name. */
function refuse(response: ServerResponse, status: number, headers: Record<string, string> = {}): void {
  response.writeHead(status, { ...NO_CACHE, 'content-type': 'text/plain; charset=utf-8', ...headers })
  response.end(`${response.statusMessage}\n`)
}
