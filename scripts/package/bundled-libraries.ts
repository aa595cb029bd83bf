import { join } from 'node:path'
import { ROOT, readJson } from './workspaces.ts'

/** A library from the registry whose code is in `dist`. */
export interface Library {
  readonly name: string
  readonly version: string
  readonly license: string
  readonly folder: string
  /** The libraries that it has copied into its own files. The copies may be of other versions than the installed ones. */
  readonly copied: readonly Library[]
}

const LIBRARY_FOLDER = /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/
/** The bundler cannot see these copies, because nothing imports them. */
const COPIES: Readonly<Record<string, readonly string[]>> = {
  'jsonpath-plus': ['@jsep-plugin/assignment', '@jsep-plugin/regex', 'jsep'],
}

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
  const copied = (COPIES[name] ?? []).map(copy => readLibrary(join(ROOT, 'node_modules', copy)))
  return { name, version, license, folder, copied }
}
