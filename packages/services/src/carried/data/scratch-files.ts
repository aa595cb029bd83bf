// The throw-away files. Waiter does not keep them by itself, so these lists must have no name that is used for data.

/** Directories for temporary files, in which some applications have their database nevertheless. */
const TEMPORARY: ReadonlySet<string> = new Set(['.cache', 'cache', 'caches', '.tmp', 'tmp', 'temp', 'log', 'logs'])
/** Directories that tools and frameworks fill by themselves, and can fill again. */
const TOOLS: ReadonlySet<string> = new Set([
  ...['node_modules', '.npm', '.pnpm-store', 'pnpm', '.yarn', '.bun', '.node-gyp', 'configstore', 'nextjs-nodejs'],
  ...['.next', '.nuxt', '.svelte-kit', '.astro', '.vite', '.turbo', '.parcel-cache', '.egg', '.git'],
  ...['__pycache__', '.venv', 'venv', 'site-packages', 'staticfiles', '.matplotlib', '.gunicorn', '.streamlit'],
  ...['.cargo', '.rustup', '.gradle', '.m2', '.bundle', '.gem', '.dotnet', '.java', '.pki', 'telemetry'],
  ...['diskcache', '.keras', '.ipython', '.jupyter', '.conda', '.deno', '.composer', '.nuget', '.nv', '.fontconfig'],
])
const SCRATCH_FILE =
  /\.(?:log(?:\.\d+)?|pid|lock|sock|tmp|pyc|class|tsbuildinfo)$|_jsp\.java$|-(?:shm|journal)$|^(?:core|nohup\.out|\.\w+_history)$/
const LOG = /^(?:(?:access|app|debug|error|output|request|server)s?[-_.]?)?logs?(?:[-_.]?[\d-]+)?\.(?:txt|out)$/i
/** Winston's list of its rotated logs, and the settings that Egg.js dumps. */
const DUMP = /(?:^|\/)\.[0-9a-f]{20,}-audit\.json$|^run\/(?:(?:agent|application)_(?:config|timing)\w*|router)\.json$/
const WAITER_FILE = /^(?:\.waiter|\.release-(?:done|lock)(?:\/|$))/
/** The signatures of SQLite, Redis, H2, DuckDB, bbolt and LMDB. */
const DATABASE_HEAD = /^(?:SQLite format 3|REDIS\d{4}|H:2,|.{8}DUCK|.{16}(?:\xed\xda\f\xed|\xde\xc0\xef\xbe))/s
export const DATABASE_HEAD_BYTES = 20

/** @param head the first bytes of a file, read as Latin-1 */
export function isDatabaseHead(head: string): boolean {
  return DATABASE_HEAD.test(head)
}

/** Returns true for a file that Waiter itself writes. @param path is relative to the code or to HOME */
export function isWaiterFile(path: string): boolean {
  return WAITER_FILE.test(path)
}

/** Returns true for a name such as `log.txt`, but not for `workout-log.txt` or `data/log.txt`, which may be data. */
export function isLog(path: string): boolean {
  return LOG.test(path)
}

/** Guesses what a file is. A `scratch` file is data if it has the content of a database. End a directory with `/`. */
export function judgeByName(path: string): 'data' | 'scratch' | 'tool' {
  const names = path.split('/')
  const parents = names.slice(0, -1).map(name => name.toLowerCase())
  if (names.some(isWaiterFile) || parents.some(name => TOOLS.has(name))) return 'tool'
  const isScratch = isLog(path) || DUMP.test(path) || SCRATCH_FILE.test(names.at(-1) ?? '')
  return isScratch || parents.some(name => TEMPORARY.has(name)) ? 'scratch' : 'data'
}
