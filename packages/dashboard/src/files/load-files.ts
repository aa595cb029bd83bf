import { hash } from 'node:crypto'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'

const ENTRY = 'main.ts'
const LIBRARIES: Readonly<Record<string, string>> = {
  preact: 'libraries/preact.js',
  'preact/hooks': 'libraries/hooks.js',
  uplot: 'libraries/uplot.js',
}
const STATIC_IMPORT = /\bfrom '([^']+)';?$/gm

export interface PageFile {
  readonly type: string
  readonly text: string
  readonly gzipped: Uint8Array<ArrayBuffer>
}

/** The scripts and styles of the page. All paths are relative. */
export interface PageFiles {
  /** A hash of all files. It is part of their URLs, so browsers can cache them. */
  readonly version: string
  readonly byPath: ReadonlyMap<string, PageFile>
  /** The path of each library, by the name that imports use. */
  readonly libraries: Readonly<Record<string, string>>
  readonly entry: string
  /**
   * The modules that the page's entry script imports statically. The browser preloads them all at once, instead of
   * discovering them one level of imports at a time.
   */
  readonly preloads: readonly string[]
}

/** Loads and compresses the files of the page. */
export async function loadFiles(): Promise<PageFiles> {
  const { PAGE_TEXTS } = await import('./page-texts.ts')
  const byPath = new Map<string, PageFile>()
  for (const [path, text] of Object.entries(PAGE_TEXTS)) {
    const type = `text/${path.endsWith('.css') ? 'css' : 'javascript'}; charset=utf-8`
    byPath.set(path, { type, text, gzipped: new Uint8Array(await promisify(gzip)(text)) })
  }
  const version = hash('sha256', JSON.stringify(PAGE_TEXTS)).slice(0, 16)
  return { version, byPath, libraries: LIBRARIES, entry: ENTRY, preloads: listPreloads(PAGE_TEXTS) }
}

function listPreloads(texts: Readonly<Record<string, string>>): string[] {
  const found = new Set([ENTRY])
  for (const path of found)
    for (const [, name = ''] of texts[path]?.matchAll(STATIC_IMPORT) ?? [])
      found.add(LIBRARIES[name] ?? join(dirname(path), name))
  return [...found].slice(1)
}
