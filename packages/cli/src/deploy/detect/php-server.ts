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
  return `PHP's built-in server ignores ${guards.slice(0, FILES_SHOWN_MAX).join(', ')}, so it lets visitors download what is protected there. Run this application with Apache, for example by a Dockerfile that begins with FROM php:apache.`
}

/** The user's own command runs as it is written. */
export function warnOfExposed(source: Source): void {
  const exposed = describeExposed(source, source.line ?? '')
  if (exposed !== undefined) source.warn(exposed)
}
