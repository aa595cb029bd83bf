import { posix } from 'node:path'
import type { Source } from './provider.ts'

const DENIES =
  /^[ \t]*(?:Require\s+(?!all\s+granted)|Deny\s+from|Redirect(?:Match)?\s+40[34]|RewriteRule\s.*[[,](?:F|R=40[34])[,\]])/im
const FILES_SHOWN_MAX = 5

/** If a command runs PHP's built-in server in a directory that relies on Apache's protection, says what that exposes. */
export function describeExposed({ paths, outside }: Source, command: string): string | undefined {
  const options = /\bphp[\d.]* (?:.* )?-S .*/.exec(command)?.[0]
  if (options === undefined) return undefined
  const root = posix.normalize(`${/ -t +["']?([^\s"']+)/.exec(options)?.[1] ?? '.'}/`).replace(/^\.\//, '')
  // `outside` reads any encoding, so an accent in a comment hides no rule.
  const guards = paths.filter(
    path => path.startsWith(root) && posix.basename(path) === '.htaccess' && DENIES.test(outside.read(path)),
  )
  if (guards.length === 0) return undefined
  const dockerfile = [
    'FROM php:apache',
    // Without this module, Apache skips the rules in `<IfModule mod_rewrite.c>`, including those that deny access.
    'RUN a2enmod rewrite',
    'COPY --chown=www-data . /var/www/html',
    ...(root === '' ? [] : [`RUN sed -i 's|/var/www/html|&/${root}|' /etc/apache2/sites-available/000-default.conf`]),
    ...listEmptyDirectories(paths).map(name => `VOLUME /var/www/html/${name}`),
  ]
  return `PHP's built-in server ignores ${guards.slice(0, FILES_SHOWN_MAX).join(', ')}, so it lets visitors download what is protected there. Run this application with Apache, for example by this Dockerfile, to which you add the PHP extensions and packages that it needs:\n  ${dockerfile.join('\n  ')}`
}

/** Lists the top directories that have only a placeholder, which a PHP application ships for its data. */
export function listEmptyDirectories(paths: readonly string[]): readonly string[] {
  const names = new Set(paths.flatMap(path => /^(\w[\w-]*)\/\.(?:gitkeep|keep|gitignore)$/.exec(path)?.[1] ?? []))
  return [...names]
    .filter(name => !/^(?:cache|logs?|te?mp|tests?|vendor)$/.test(name))
    .filter(name => paths.every(path => !path.startsWith(`${name}/`) || path.startsWith(`${name}/.`)))
}

/** Returns the file of an application that consists of one PHP script, in a folder with nothing else to run. */
export function findOnlyScript({ paths, manifest, line, isExecutable }: Source): string | undefined {
  if ((manifest ?? line) !== undefined) return undefined
  const [script = '', other] = paths.filter(path => /\.(?:php|py|go|rs)$/.test(path) || isExecutable(path))
  return other === undefined && /^\w[\w.-]*\.php$/.test(script) ? script : undefined
}

/** The user's own command runs as it is written. */
export function warnOfExposed(source: Source): void {
  const exposed = describeExposed(source, source.line ?? '')
  if (exposed !== undefined) source.warn(exposed)
}
