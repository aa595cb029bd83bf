import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { readJson } from './workspaces.ts'

const LIBRARY_FOLDER = /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/
const LEGAL_FILE = /^(?:licen[cs]e|notice|copying)/i

/** Collects the licences and notices of the libraries that these files belong to. A bundle must carry them. */
export function renderLicenses(files: readonly string[]): string {
  const folders = new Set(files.flatMap(file => LIBRARY_FOLDER.exec(file) ?? []))
  return [...folders].sort().map(renderLibrary).join('\n\n')
}

function renderLibrary(folder: string): string {
  const { name, version, license } = readJson(join(folder, 'package.json'))
  const texts = readdirSync(folder)
    .filter(file => LEGAL_FILE.test(file))
    .map(file => readFileSync(join(folder, file), 'utf8').trim())
  return [`===== ${name} ${version} (${license})`, ...texts].join('\n\n')
}
