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

/** The first object of this kind in a file of `deploy/kubernetes/base`. */
// biome-ignore lint/suspicious/noExplicitAny: a wrong guess about the shape fails the test.
export function readManifest(file: string, kind: string): any {
  const documents = parseAllDocuments(readFileSync(deployPath(`base/${file}`), 'utf8'))
  return documents.map(document => document.toJS()).find(object => object.kind === kind)
}

/** The rules of the Role in a file. Tests give Waiter these rights and no others. */
export function readRules(file: string): readonly Rule[] {
  return readManifest(file, 'Role').rules
}
