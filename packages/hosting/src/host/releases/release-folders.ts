import { existsSync, lstatSync, readdirSync, renameSync, symlinkSync, unlinkSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { withReserve } from '@waiter/base/node'
import type { DotlessFolder } from '@waiter/drivers/process-parts'

/**
 * The folders that contain release directories: the one in the data directory, and if that is named `.waiter`,
 * also one without dots. A directory is in one of them. The other has a link, for the paths that programs have stored.
 */
export class ReleaseFolders {
  readonly #inner: string
  readonly #dotless: DotlessFolder
  /** It is remembered while it exists, so that a passing error cannot hide the directories in it. */
  #outer: string | undefined

  constructor(inner: string, dotless: DotlessFolder) {
    this.#inner = inner
    this.#dotless = dotless
  }

  /** Lists the folders, first the one for new directories. */
  list(): readonly [string, ...string[]] {
    if (this.#outer === undefined || !existsSync(this.#outer)) this.#outer = this.#provideOuter()
    return this.#outer === undefined ? [this.#inner] : [this.#outer, this.#inner]
  }

  listNames(): readonly string[] {
    return this.list().flatMap(folder => readdirSync(folder))
  }

  /** Returns where a directory is, or else where a new one would be. */
  find(name: string): string {
    const paths = this.#listPaths(name)
    return paths.find(path => lstatSync(path, { throwIfNoEntry: false })?.isDirectory()) ?? paths[0]!
  }

  /** Returns where a release is unpacked. @param builtAt the only path at which it works, if it depends on one */
  choose(name: string, builtAt: string | undefined): string {
    const paths = this.#listPaths(name)
    return paths.find(path => path === builtAt) ?? paths[0]!
  }

  /** Links a directory from the other folder, or removes the links to a directory that is gone. */
  mendLinks(name: string): void {
    const real = this.find(name)
    for (const path of this.#listPaths(name)) {
      const found = lstatSync(path, { throwIfNoEntry: false })
      if (found?.isSymbolicLink() && !existsSync(path)) unlinkSync(path)
      if (found === undefined && existsSync(real))
        withReserve('half', () => symlinkSync(relative(dirname(path), real), path))
    }
  }

  #provideOuter(): string | undefined {
    if (!this.#dotless.provide()) return undefined
    const outer = join(this.#dotless.path!, 'releases')
    return isSameMount(this.#inner, outer) ? outer : undefined
  }

  #listPaths(name: string): readonly string[] {
    return this.list().map(folder => join(folder, name))
  }
}

/** Returns true if files can be renamed between the folders. Linux compares the mounts before it looks for the file. */
export function isSameMount(one: string, other: string): boolean {
  try {
    renameSync(join(one, '.waiter-no-such-file'), join(other, '.waiter-no-such-file'))
    return true
  } catch (cause) {
    return (cause as NodeJS.ErrnoException).code !== 'EXDEV'
  }
}
