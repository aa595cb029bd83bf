import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, globSync, lstatSync, mkdirSync, readdirSync, readlinkSync, symlinkSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { readJson, writeJson } from '../../scripts/package/workspaces.ts'

/** Copies the files that Git tracks or would track. */
export function copyCheckout(target: string, isIgnored: (file: string) => boolean = () => false): void {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard']
  for (const file of execFileSync('git', args, { encoding: 'utf8' }).split('\0'))
    if (existsSync(file) && !isIgnored(file)) cpSync(file, join(target, file))
}

/** Copies the checkout for the local registry. Packing needs no development tools, and npm would install them all in its clone. */
export function copyWithoutTools(target: string): void {
  copyCheckout(target)
  writeJson(join(target, 'package.json'), { ...readJson('package.json'), devDependencies: {} })
  const lock = readJson('package-lock.json')
  for (const [path, entry] of Object.entries<{ dev?: boolean; integrity?: string }>(lock.packages)) {
    // The local registry packs its own archives.
    delete entry.integrity
    if (entry.dev) delete lock.packages[path]
  }
  writeJson(join(target, 'package-lock.json'), lock)
}

/** Lets a copy of the checkout use the installed libraries. Its workspaces remain its own. */
export function borrowModules(target: string): void {
  for (const folder of globSync('{,packages/*/}node_modules')) linkEntries(target, folder)
}

function linkEntries(target: string, folder: string): void {
  mkdirSync(join(target, folder), { recursive: true })
  for (const path of readdirSync(folder).map(name => join(folder, name))) {
    if (path.endsWith('/@waiter')) linkEntries(target, path)
    else symlinkSync(lstatSync(path).isSymbolicLink() ? readlinkSync(path) : resolve(path), join(target, path))
  }
}
