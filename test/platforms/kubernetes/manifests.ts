import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { parseAllDocuments } from 'yaml'

export interface Rule {
  readonly apiGroups: readonly string[]
  readonly resources: readonly string[]
  readonly verbs: readonly string[]
}

/** The path of a file in `deploy/kubernetes`. */
export function deployPath(file: string): string {
  return fileURLToPath(new URL(`../../../deploy/kubernetes/${file}`, import.meta.url))
}

// biome-ignore lint/suspicious/noExplicitAny: a wrong guess about the shape fails the test.
export type Manifest = any

export function parseManifests(text: string): Manifest[] {
  return parseAllDocuments(text).flatMap(document => document.toJS() ?? [])
}

/** The first object of this kind in a file of `deploy/kubernetes/base`. */
export function readManifest(file: string, kind: string): Manifest {
  return parseManifests(readFileSync(deployPath(`base/${file}`), 'utf8')).find(object => object.kind === kind)
}

/** The rules of the Role in a file. Tests give Waiter these rights and no others. */
export function readRules(file: string): readonly Rule[] {
  return readManifest(file, 'Role').rules
}
