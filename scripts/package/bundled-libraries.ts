import { join } from 'node:path'
import { readJson } from './workspaces.ts'

/** A library from the registry whose code is in `dist`. */
export interface Library {
  readonly name: string
  readonly version: string
  readonly license: string
  readonly folder: string
}

const LIBRARY_FOLDER = /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/

/** Returns the libraries that these files belong to, sorted by name. */
export function listLibraries(files: readonly string[]): Library[] {
  const folders = new Set(files.flatMap(file => LIBRARY_FOLDER.exec(file) ?? []))
  const libraries = new Map(
    [...folders]
      .sort()
      .map(readLibrary)
      .map(one => [`${one.name} ${one.version}`, one]),
  )
  return [...libraries].sort(([one], [other]) => (one < other ? -1 : 1)).map(([, library]) => library)
}

function readLibrary(folder: string): Library {
  const { name, version, license } = readJson(join(folder, 'package.json'))
  return { name, version, license, folder }
}
