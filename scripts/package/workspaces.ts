import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

export const ROOT = join(import.meta.dirname, '..', '..')

/** A folder of `packages`, with its package.json. */
export interface Workspace {
  readonly folder: string
  readonly name: string
  readonly version: string
  readonly description?: string
  readonly exports?: Readonly<Record<string, string>>
  readonly dependencies?: Readonly<Record<string, string>>
}

/** A workspace, followed by all workspaces that it needs at run time. */
export function readWorkspaces(name: string): readonly [Workspace, ...Workspace[]] {
  const all: Workspace[] = globSync('packages/*/package.json', { cwd: ROOT }).map(file => ({
    ...readJson(join(ROOT, file)),
    folder: dirname(join(ROOT, file)),
  }))
  const needed = new Set(all.filter(workspace => workspace.name === name))
  for (const { dependencies = {} } of needed) for (const other of all) if (other.name in dependencies) needed.add(other)
  const [first, ...others] = needed
  if (first === undefined) throw new Error(`no folder of packages/ has a package named ${name}`)
  return [first, ...others]
}

/** What these workspaces need from the registry, sorted by name. */
export function externalDependencies(workspaces: readonly Workspace[]): Record<string, string> {
  const versions = new Map<string, string>()
  for (const [name, version] of workspaces.flatMap(({ dependencies = {} }) => Object.entries(dependencies))) {
    if (workspaces.some(workspace => workspace.name === name)) continue
    const other = versions.get(name) ?? version
    if (other !== version) throw new Error(`packages/*/package.json name ${name} ${other} and ${version}: choose one`)
    versions.set(name, version)
  }
  return Object.fromEntries([...versions].sort(([one], [other]) => one.localeCompare(other, 'en')))
}

export function readJson(file: string) {
  return JSON.parse(readFileSync(file, 'utf8'))
}

export function writeJson(file: string, value: unknown): void {
  writeFileSync(file, `${JSON.stringify(value, null, 2)}\n`)
}
