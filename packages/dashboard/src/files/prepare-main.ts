/** The thread of `loadFiles`. A checkout has TypeScript, which loses its types here. The package has JavaScript. */
import { hash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { dirname, extname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parentPort } from 'node:worker_threads'
import { gzipSync } from 'node:zlib'
import type { PageFile, PageFiles } from './load-files.ts'

const PAGE = join(import.meta.dirname, '..', 'page')
const SCRIPT = extname(import.meta.filename)
const STATIC_IMPORT = /\bfrom '([^']+)';?$/gm

const byPath = new Map<string, PageFile>()
const libraries: Record<string, string> = {
  preact: addLibrary('preact.js', 'preact'),
  'preact/hooks': addLibrary('hooks.js', 'preact/hooks'),
  uplot: addLibrary('uplot.js', 'uplot/dist/uPlot.esm.js'),
}
addLibrary('uplot.css', 'uplot/dist/uPlot.min.css')
for (const path of readdirSync(PAGE, { recursive: true, encoding: 'utf8' }).sort())
  if (path.endsWith(SCRIPT) || path.endsWith('.css')) add(path, join(PAGE, path))

const entry = `main${SCRIPT}`
const version = hash('sha256', [...byPath].map(([path, { text }]) => path + text).join()).slice(0, 16)
parentPort?.postMessage({ version, byPath, libraries, entry, preloads: listImports(entry) } satisfies PageFiles)

function add(path: string, file: string): void {
  const source = readFileSync(file, 'utf8')
  const text = path.endsWith('.ts') ? stripTypeScriptTypes(source) : source
  const type = `text/${path.endsWith('.css') ? 'css' : 'javascript'}; charset=utf-8`
  byPath.set(path, { type, text, gzipped: new Uint8Array(gzipSync(text)) })
}

function addLibrary(name: string, specifier: string): string {
  const path = `libraries/${name}`
  add(path, fileURLToPath(import.meta.resolve(specifier)))
  return path
}

function listImports(first: string): string[] {
  const found = new Set([first])
  for (const path of found)
    for (const [, name = ''] of byPath.get(path)?.text.matchAll(STATIC_IMPORT) ?? [])
      found.add(libraries[name] ?? join(dirname(path), name))
  return [...found].slice(1)
}
