/** A release is a copy of this Waiter with its dependencies and its Node. npm can then replace the original while the copy runs. */
import { createHash } from 'node:crypto'
import { cpSync, existsSync, globSync, lstatSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, relative } from 'node:path'
import { VERSION } from '../version.ts'
import { execute } from './machine.ts'

/** The checkout, or the installed package. */
const ROOT = join(import.meta.dirname, '../../../..')
const MAIN = relative(ROOT, join(import.meta.dirname, '../main.ts'))
const OWN_FILES = ['package.json', 'LICENSE', '{deploy,docs,dist}/**', 'packages/*/package.json', 'packages/*/src/**']
const COMMAND = `#!/bin/sh
release=$(dirname "$(dirname "$(readlink -f "$0")")")
exec "$release/bin/node" "$release/waiter/${MAIN}" "$@"
`

/** A file of `deploy/systemd`. */
export function readTemplate(name: string): string {
  return readFileSync(join(ROOT, 'deploy/systemd', name), 'utf8')
}

/** The version and a hash of the content, because builds from Git share their version. */
export function nameRelease(): string {
  const hash = createHash('sha256').update(process.version)
  for (const file of listOwnFiles()) hash.update(file).update(readFileSync(join(ROOT, file)))
  for (const folder of listDependencies()) hash.update(readFileSync(join(folder, 'package.json')))
  return `${VERSION}-${hash.digest('hex').slice(0, 8)}`
}

export function copyRelease(target: string): void {
  for (const file of [...listOwnFiles(), ...listWorkspaceLinks()])
    cpSync(join(ROOT, file), join(target, 'waiter', file), { recursive: true, verbatimSymlinks: true })
  for (const folder of listDependencies()) {
    const filter = (path: string): boolean => path !== join(folder, 'node_modules')
    cpSync(folder, join(target, placeOf(folder)), { recursive: true, dereference: true, filter })
  }
  cpSync(process.execPath, join(target, 'bin/node'))
  writeFileSync(join(target, 'bin/waiter'), COMMAND, { mode: 0o755 })
  // Root runs these files, so whoever owns the originals must not own the copies.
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

/** Only a checkout has them. */
function listWorkspaceLinks(): readonly string[] {
  return globSync('packages/*/', { cwd: ROOT })
    .filter(folder => existsSync(join(ROOT, folder, 'package.json')))
    .map(folder => join('node_modules', readManifest(join(ROOT, folder)).name))
}

/** The folders of all packages that Waiter needs at run time. */
function listDependencies(): readonly string[] {
  const folders = new Set([ROOT])
  for (const folder of folders) {
    const { dependencies, peerDependencies, optionalDependencies } = readManifest(folder)
    // Waiter's own optional dependency is Node, which is copied by itself.
    const wanted = { ...dependencies, ...peerDependencies, ...(folder === ROOT ? {} : optionalDependencies) }
    const places = createRequire(`${folder}/`).resolve.paths('any-package') ?? []
    for (const name of Object.keys(wanted)) {
      const found = places.map(place => join(place, name)).find(existsSync)
      if (found !== undefined) folders.add(realpathSync(found))
    }
  }
  return [...folders].slice(1)
}

/** npm puts dependencies inside the package or beside it. The copy keeps that, so imports find the same versions. */
function placeOf(folder: string): string {
  const path = relative(ROOT, folder)
  return path.startsWith('../')
    ? path.replace(/^(?:\.\.\/)+(?:node_modules\/)?/, 'node_modules/')
    : join('waiter', path)
}

function readManifest(folder: string) {
  return JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
}
