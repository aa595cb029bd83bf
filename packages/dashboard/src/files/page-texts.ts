/**
 * Reads the dashboard's scripts and styles from disk. The build replaces this module with the values that it exports,
 * so a built Waiter does not need the source files.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { join } from 'node:path'

const PAGE = join(import.meta.dirname, '..', 'page')

/** The text of each file, keyed by its relative URL path. Type annotations are stripped from scripts. */
export const PAGE_TEXTS: Readonly<Record<string, string>> = {
  'libraries/preact.js': readLibrary('preact'),
  'libraries/hooks.js': readLibrary('preact/hooks'),
  'libraries/uplot.js': readLibrary('uplot/dist/uPlot.esm.js'),
  'libraries/uplot.css': readLibrary('uplot/dist/uPlot.min.css'),
  ...Object.fromEntries(
    readdirSync(PAGE, { recursive: true, encoding: 'utf8' })
      .filter(path => /\.(?:ts|css)$/.test(path))
      .sort()
      .map(path => [path, readOwnFile(path)]),
  ),
}

function readLibrary(specifier: string): string {
  return readFileSync(new URL(import.meta.resolve(specifier)), 'utf8')
}

function readOwnFile(path: string): string {
  const source = readFileSync(join(PAGE, path), 'utf8')
  return path.endsWith('.ts') ? stripTypeScriptTypes(source) : source
}
