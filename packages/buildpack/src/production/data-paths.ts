// Names the `keep` line for an application's databases, uploads and JSON files, before it has written to them.
import { posix } from 'node:path'
import { isMap, type JsonObject } from '@waiter/documents'
import { isKeepable, KEPT_PATHS_MAX, liesIn } from '@waiter/services/data'
import { APP_FILE } from '../app-file.ts'
import { listEmptyDirectories } from '../kinds/php/php.ts'
import { findDjangoDirectory } from '../kinds/python/django.ts'
import type { Application, IsSet } from './need.ts'
import { evaluateAfter, ROOT } from './path-expression.ts'
import { findByUrl, guessDatabase } from './sqlite.ts'
import { findWorkingDirectory } from './working-directory.ts'

// Each of these patterns ends where the expression for a path begins.
const DATABASE =
  /["']NAME["']\s*:|DATABASE_UR[IL]["'\]]* *=|\b(?:sqlite3?\.connect|create_engine|Database(?:Sync)?)\(|(?=\bf["']sqlite:)/g
const UPLOADS =
  /\b(?:MEDIA_ROOT|uploads?_?(?:folder|dir|path))["'\]]* *=|\b(?:multer\w*|diskStorage)\(\{\s*dest(?:ination)?:(?!\s*(?:function\b|async\b|\())|\bdestination\b[^;]{0,80}?\b(?:cb|callback)\(null,/gi
const WRITTEN =
  /\b(?:(?:write|append)File(?:Sync)?|JSONFile\w*|FileSync|TinyDB)\(|\bopen\((?=[^\n]{1,120}, *["'][wa]["'])/g
const DATA_DIRECTORY = /\bdata_?(?:dir|folder) *=/gi
const SERVER_DRIVER = /^(?:psycopg|asyncpg|pg$|postgres|(?:py)?mysql|mariadb)/
/** PHP's drivers are extensions, which no list of packages names. */
const PHP_DRIVER = /\b(?:mysqli(?:_connect)?|pg_connect)\(|\bPDO\(["'](?:mysql|pgsql):/
const TOOL = /(?:^|\/)(?:scripts?|tools?|build)[/.]|\.config\./
/** A cache must not limit a token to one instance, or end its tags. */
const CACHE = /(?<![a-z])caches?(?![a-z])/i
const CODE = /\.(?:py|[cm]?[jt]sx?|php|rb|html|ejs|css)$/

type Evaluate = (pattern: RegExp) => readonly string[]

export function adviseKeep(application: Application, keys: JsonObject, isSet: IsSet): string | undefined {
  // A later deployment with this key looks at the files that the application has really written.
  if (keys['auto-keep'] === true && keys['release'] !== undefined && application.cmd !== '') return undefined
  const kept = [keys['keep'] ?? []].flat().map(String)
  const { databases = [], written = [], uploads = [] } = findData(application, keys, isSet)
  // A user who has written a list knows of the database, but may have forgotten the uploads.
  const found = [...(kept.length > 0 ? [] : [...databases, ...written]), ...uploads]
  const missing = chooseEntries(application, found).filter(
    path => !kept.some(one => liesIn(path, one) || liesIn(one, path)),
  )
  if (missing.length === 0) return undefined
  const risk =
    keys['auto-keep'] === true
      ? 'which the next deployment will keep, but which a backup of the data directories lacks until then'
      : 'so each release loses what the last one wrote'
  return `The application seems to store data beside its code, ${risk}. Its code may not show all paths, and waiter status names those that it has written. If it writes there, write in ${APP_FILE}:\n  keep: [${[...kept, ...missing].slice(0, KEPT_PATHS_MAX).join(', ')}]`
}

/**
 * Lists an SQLite database and the uploads that go with it. An uploaded file may be one that the application only reads,
 * and that the next release replaces, so an uploaded database counts only if a release step migrates it.
 */
export function listSurePaths(application: Application, keys: JsonObject, isSet: IsSet): readonly string[] {
  const { databases = [], uploads = [] } = findData(application, keys, isSet)
  const isNew = (one: string): boolean =>
    !application.paths.some(path => liesIn(path, one) && !posix.basename(path).startsWith('.'))
  const isMigrated = /\b(?:migrate|upgrade)\b/.test(String(keys['release-cmd']))
  const sure = chooseEntries(application, databases).filter(path => isMigrated || isNew(path))
  // An application with the driver of a database server may use SQLite only on a laptop.
  const hasDriver =
    application.packages.some(name => SERVER_DRIVER.test(name)) || application.search(PHP_DRIVER) !== undefined
  const mayUseServer = !isSet('DATABASE_URL') && hasDriver
  if (sure.length === 0 || mayUseServer) return []
  return chooseEntries(application, [...sure, ...uploads.filter(isNew)]).slice(0, KEPT_PATHS_MAX)
}

/** Lists the SQLite databases that the code names. */
export function listDatabases(application: Application, keys: JsonObject, isSet: IsSet): readonly string[] {
  return keys['auto-keep'] === true ? (findData(application, keys, isSet).databases ?? []) : []
}

export function listUploadDirectories(application: Application, { env = {} }: JsonObject): readonly string[] {
  return [...new Set(findData(application, { env }, () => false).uploads)]
}

function findData(
  application: Application,
  keys: JsonObject,
  isSet: IsSet,
): { readonly [kind in 'databases' | 'written' | 'uploads']?: readonly string[] } {
  const { packages, search } = application
  const kept = [keys['keep'] ?? []].flat().map(String)
  const hasDecided = kept.length === 0 && (keys['keep'] ?? keys['data-directory']) !== undefined
  if (hasDecided || search(/WAITER_DATA/) || packages.some(name => /^(?:datasette|jupyterlab)$/.test(name))) return {}
  const env = Object.entries(isMap(keys['env']) ? keys['env'] : {}).map(
    ([name, value]) => [`env.${name}`, String(value)] as const,
  )
  const django = findDjangoDirectory(application)
  const known = new Map<string, string>(env)
  if (django !== undefined) known.set('BASE_DIR', posix.join(ROOT, django))
  const directory = findWorkingDirectory(application)
  const fromTop = (value: string): string =>
    directory === undefined || value.includes(ROOT)
      ? value
      : value.replace(/^(?:sqlite[\w+]*:\/{3})?(?=[\w.][^:]*$)/, `$&${directory}/`)
  const evaluate: Evaluate = pattern =>
    application
      .searchAll(pattern)
      .flatMap(hit => (TOOL.test(hit.path) ? [] : (evaluateAfter(hit, known) ?? [])))
      .map(fromTop)
  const url = isSet('DATABASE_URL') ? fromTop(known.get('env.DATABASE_URL') ?? '') : undefined
  return {
    databases: findDatabases(application, evaluate, url).filter(path => !CACHE.test(path)),
    written: findWritten(application, evaluate),
    uploads: search(/\bstorages\.backends|cloudinary/) ? [] : evaluate(UPLOADS).flatMap(toRelative),
  }
}

/** @param url the token's `DATABASE_URL`, which is empty if it is a secret */
function findDatabases(application: Application, evaluate: Evaluate, url: string | undefined): readonly string[] {
  const locate = (value: string): readonly string[] =>
    toRelative(value.startsWith('sqlite') && !value.includes(ROOT) ? (findByUrl(application, value) ?? '') : value)
  if (url !== undefined) return locate(url)
  if (!application.search(/sqlite/i)) return []
  const found = evaluate(DATABASE).filter(value => /\.(?:db|sqlite3?)$/.test(value))
  return found.length > 0 ? found.flatMap(locate) : toRelative(guessDatabase(application) ?? '')
}

/** A directory without uploaded files is kept as a whole, because the application creates all that is in it. */
function findWritten({ paths, search }: Application, evaluate: Evaluate): readonly string[] {
  const isEmpty = (directory: string): boolean =>
    directory !== '.' && !paths.some(path => liesIn(path, directory) && !posix.basename(path).startsWith('.'))
  const files = evaluate(WRITTEN)
    .flatMap(toRelative)
    .filter(path => /\.json$/.test(path) && !/package|manifest/.test(path))
  return [
    ...(paths.includes('index.php') ? listEmptyDirectories(paths) : []),
    ...files.map(path => (isEmpty(posix.dirname(path)) ? posix.dirname(path) : path)),
    ...(search(/\b(?:mkdir|makedirs)/) ? evaluate(DATA_DIRECTORY).flatMap(toRelative).filter(isEmpty) : []),
  ]
}

/** Returns the path within the release, or nothing if it lies elsewhere. */
function toRelative(value: string): readonly string[] {
  const path = posix.normalize(value.includes(ROOT) ? `.${value.split(ROOT).at(-1)}` : value).replace(/\/$/, '')
  return /^\.?\w[\w./-]*$/.test(path) ? [path] : []
}

/** Leaves out directories with code, which later releases could not change, and paths that lie in others. */
function chooseEntries({ paths, cmd, read }: Application, found: readonly string[]): readonly string[] {
  const data = [...new Set(found)].filter(one => !paths.some(path => CODE.test(path) && liesIn(path, one)))
  const outer = data.filter(path => isKeepable(path) && !data.some(other => other !== path && liesIn(path, other)))
  if (cmd !== '') return outer
  // An image can keep only directories, and its volumes are kept anyway.
  const stage = read('Dockerfile')
    .split(/^FROM /m)
    .at(-1)!
  const [directory, other] = stage.match(/(?<=^WORKDIR )\S+/gm) ?? []
  if (
    !directory?.startsWith('/') ||
    other ||
    /^VOLUME /m.test(stage) ||
    !/^COPY (?:--chown\S+ )?\. \.\/?\s*$/m.test(stage)
  )
    return []
  return outer.filter(path => posix.extname(path) === '').map(path => posix.join(directory, path))
}
