import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Library } from './bundled-libraries.ts'

const LEGAL_FILE = /^(?:licen[cs]e|notice|copying)/i

/** Collects the licences and notices of these libraries. A bundle must carry them. */
export function renderLicenses(libraries: readonly Library[]): string {
  return libraries.map(renderLibrary).join('\n\n')
}

function renderLibrary({ name, version, license, folder }: Library): string {
  const texts = readdirSync(folder)
    .filter(file => LEGAL_FILE.test(file))
    .map(file => readFileSync(join(folder, file), 'utf8').trim())
  return [`===== ${name} ${version} (${license})`, ...texts].join('\n\n')
}
