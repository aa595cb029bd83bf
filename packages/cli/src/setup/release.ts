/**
 * Installs releases. A release is a private copy of Waiter's build and of the Node binary, so that npm can replace the
 * original package while the copy keeps running.
 */
import { createHash } from 'node:crypto'
import { cpSync, globSync, lstatSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { THIS_RELEASE } from '@waiter/server/reload'
import { VERSION } from '../version.ts'
import { execute } from './machine.ts'

/** The root directory of the checkout or the installed package. */
const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))
const OWN_FILES = ['package.json', 'LICENSE', '{deploy,docs,dist}/**']
const COMMAND = `#!/bin/sh
release=$(dirname "$(dirname "$(readlink -f "$0")")")
exec "$release/bin/node" "$release/waiter/dist/cli-main.js" "$@"
`

/** Reads a template from `deploy/systemd`. */
export function readTemplate(name: string): string {
  return readFileSync(join(ROOT, 'deploy/systemd', name), 'utf8')
}

/** Names a release by its version and a content hash, because different builds from Git have the same version. */
export function nameRelease(): string {
  const hash = createHash('sha256').update(process.version)
  for (const file of listOwnFiles()) hash.update(file).update(readFileSync(join(ROOT, file)))
  return `${VERSION}-${hash.digest('hex').slice(0, 8)}`
}

export function copyRelease(target: string): void {
  // Refuse to install a Waiter that is running from its TypeScript sources, because its build in `dist` may then be
  // missing or out of date.
  if (THIS_RELEASE.entry.endsWith('.ts'))
    throw new Error(
      'this checkout is not built. Make it writable and run packages/cli/bin/waiter.mjs, or install a package.',
    )
  for (const file of listOwnFiles()) cpSync(join(ROOT, file), join(target, 'waiter', file))
  cpSync(process.execPath, join(target, 'bin/node'))
  writeFileSync(join(target, 'bin/waiter'), COMMAND, { mode: 0o755 })
  // Make root the owner of the copied files. Root runs them, so the user who owns the originals must not be able to
  // change them.
  execute('chown', '-hR', '0:0', target)
  execute('chmod', '-R', 'a+rX,go-w', target)
  execute(join(target, 'bin/waiter'), 'up', '--help')
  execute('sync', '--file-system', target)
}

function listOwnFiles(): readonly string[] {
  return globSync(OWN_FILES, { cwd: ROOT })
    .filter(file => lstatSync(join(ROOT, file)).isFile())
    .sort()
}
