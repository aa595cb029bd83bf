import { posix } from 'node:path'
import { APP_FILE } from '../../app-file.ts'
import { folderError } from '../../errors.ts'
import { type Finding, joinSteps, type Source } from '../../providers/provider.ts'
import { APACHE_FILES, APACHE_LAUNCHER } from './apache-launcher.ts'

export const COMPOSER = 'composer install --no-dev --no-interaction'
export const DENIES: RegExp =
  /^[ \t]*(?:Require\s+(?!all\s+granted)|Deny\s+from|Redirect(?:Match)?\s+40[34]|RewriteRule\s.*[[,](?:F|R=40[34])[,\]])/im
const GUARD = /^(?:<\?php\s*(?:(?:\/\/|#).*\n?)?(?:\?>)?)?\s*$/
const FILES_SHOWN_MAX = 5

/** Runs PHP with Apache, because applications rely on `.htaccess` to protect their files and to route requests. */
export function findPhp(source: Source): Finding | undefined {
  const { has, read, line } = source
  // An empty file, or one with only a comment, merely keeps a server from listing its directory.
  const isIndex = (path: string): boolean =>
    has(path) && (path === 'index.php' || !has('index.php') || !GUARD.test(read(path)))
  const scripts = listTopScripts(source)
  const index =
    ['public/index.php', 'web/index.php', 'index.php'].find(isIndex) ?? (scripts.length === 1 ? scripts[0] : undefined)
  const vendor = /"vendor-dir"\s*:\s*"([^"]+)"/.exec(read('composer.json'))?.[1] ?? 'vendor'
  const hasPackages =
    /"require"\s*:\s*\{[^}]*"[\w.-]+\/[\w.-]+"/.test(read('composer.json')) && !has(posix.join(vendor, 'autoload.php'))
  const apache: Finding = {
    name: 'PHP',
    source: index ?? APP_FILE,
    build: joinSteps(`sh ${APACHE_LAUNCHER} --check`, hasPackages && COMPOSER),
    files: APACHE_FILES,
    runtime: `Apache with mod_php${hasPackages ? ', and Composer' : ''}`,
  }
  if (line?.includes(APACHE_LAUNCHER)) return apache
  if (index === undefined) {
    const [example] = scripts
    if (example === undefined) return undefined
    const advice = [
      'It has no index.php, so name the script of its front page.',
      `cmd: exec sh ${APACHE_LAUNCHER} . ${example}`,
    ]
    return { name: 'PHP', source: example, advice }
  }
  if (line !== undefined) {
    const note = `Waiter installs no PHP packages for your own command. If it needs them, write in ${APP_FILE}:\n  build: ${COMPOSER}`
    return hasPackages ? { name: 'PHP', source: index, notes: [note] } : undefined
  }
  const { dir, base } = posix.parse(index)
  const cmd = `exec sh ${APACHE_LAUNCHER} ${dir || '.'}${base === 'index.php' ? '' : ` ${base}`}`
  return { ...apache, start: { cmd } }
}

/** @throws WaiterError if the `.htaccess` files would not work with this command of a PHP server */
export function checkAccessFiles(source: Source, cmd: string): void {
  if (cmd.includes(APACHE_LAUNCHER)) refuseRedirectLoop(source)
  const options = /\bphp[\d.]* (?:.* )?-S .*/.exec(cmd)?.[0]
  if (options !== undefined) refuseExposed(source, / -t +["']?([^\s"']+)/.exec(options)?.[1] ?? '.')
}

/** Only mod_ssl can set what these conditions test, and the routers connect without TLS. */
function refuseRedirectLoop(source: Source): void {
  const redirect =
    /^[ \t]*RewriteCond\s+%\{(?:HTTPS|SERVER_PORT|REQUEST_SCHEME)\}\s+(?:!|=?off|\^?80|=?http\b).*\s+(?:RewriteCond.*\s+)*RewriteRule\s+\S+\s+"?https:/im
  const loops = findAccessFiles(source, '', text => redirect.test(text) && !/^[^#\n]*X-Forwarded-Proto/im.test(text))
  if (loops.length === 0) return
  throw folderError(
    `${loops.join(', ')} would redirect to HTTPS in an endless loop, because Apache gets plain HTTP from Waiter. Replace the condition with:\n  RewriteCond %{HTTP:X-Forwarded-Proto} =http`,
  )
}

/** PHP's built-in server must not serve a directory that relies on Apache's protection. */
function refuseExposed(source: Source, root: string): void {
  const guards = findAccessFiles(source, posix.normalize(`${root}/`).replace(/^\.\//, ''), text => DENIES.test(text))
  if (guards.length === 0) return
  throw folderError(
    `PHP's built-in server ignores ${guards.join(', ')}, so visitors could download what is protected there. If that does no harm, list these files in .waiterignore. To run Apache, write in ${APP_FILE}:\n  cmd: exec sh ${APACHE_LAUNCHER} ${root}`,
  )
}

function findAccessFiles({ paths, read }: Source, prefix: string, test: (text: string) => boolean): readonly string[] {
  return paths
    .filter(path => path.startsWith(prefix) && posix.basename(path) === '.htaccess' && test(read(path)))
    .slice(0, FILES_SHOWN_MAX)
}

/** Lists the top directories that have only a placeholder, which a PHP application ships for its data. */
export function listEmptyDirectories(paths: readonly string[]): readonly string[] {
  const names = new Set(paths.flatMap(path => /^(\w[\w-]*)\/\.(?:gitkeep|keep|gitignore)$/.exec(path)?.[1] ?? []))
  const content = paths.filter(path => posix.basename(path) !== '.htaccess')
  return [...names]
    .filter(name => !/^(?:cache|logs?|te?mp|tests?|vendor)$/.test(name))
    .filter(name => content.every(path => !path.startsWith(`${name}/`) || path.startsWith(`${name}/.`)))
}

/** Lists the PHP scripts at the top of a folder that has nothing else to run, without those that hold settings. */
function listTopScripts({ paths, manifest, line, isExecutable }: Source): readonly string[] {
  const isOther = (path: string): boolean =>
    /^(?:public|dist|build|_site)\/index\.html$|\.(?:py|go|rs)$/.test(path) ||
    (isExecutable(path) && !path.endsWith('.php'))
  if ((manifest ?? line) !== undefined || paths.some(isOther)) return []
  return paths.filter(path => /^\w[\w.-]*\.php$/.test(path) && !/config|settings/i.test(path))
}
