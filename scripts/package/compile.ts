import { cpSync, existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, posix, relative } from 'node:path'
import { parseSync, transformSync, Visitor } from 'rolldown/utils'
import { ROOT, type Workspace, writeJson } from './workspaces.ts'

const PACKAGES = join(ROOT, 'packages')

/**
 * Compiles the entry files and everything that they import to JavaScript, declarations and source maps. `outDir` gets the
 * layout of `packages`, so relative paths stay right. Types are not checked here: `npm run typecheck` does that.
 */
export function compile(workspaces: readonly Workspace[], entries: readonly string[], outDir: string): void {
  rmSync(outDir, { recursive: true, force: true })
  const exported = new Map(workspaces.flatMap(listExports))
  const files = new Set(entries)
  for (const file of files) {
    const { text, named } = rewritePaths(file, exported)
    for (const other of named) files.add(other)
    const options = { sourcemap: true, tsconfig: false, typescript: { onlyRemoveTypeImports: true, declaration: {} } }
    const { code, map, declaration = '', errors } = transformSync(file, text, options)
    if (errors.length > 0) throw new AggregateError(errors, `cannot compile ${file}`)
    const target = join(outDir, relative(PACKAGES, toJavaScript(file)))
    mkdirSync(dirname(target), { recursive: true })
    writeFileSync(target, `${code}//# sourceMappingURL=${basename(target)}.map\n`)
    writeFileSync(`${target}.map`, JSON.stringify({ ...map, sources: [basename(file)] }))
    writeFileSync(target.replace(/js$/, 'd.ts'), declaration)
  }
  for (const workspace of workspaces) copyOtherFiles(workspace, outDir)
}

/** Each name under which a workspace can be imported, with its source file. */
export function listExports({ name, folder, exports = {} }: Workspace): [specifier: string, file: string][] {
  return Object.entries(exports).map(([path, file]) => [posix.join(name, path), join(folder, file)])
}

export function toJavaScript(path: string): string {
  return path.replace(/\.ts$/, '.js')
}

/**
 * Imports of workspaces become relative. Every string that names a source file gets the extension `.js`: this covers imports
 * and the programs of child processes. Returns the new text, and the files that it names.
 */
function rewritePaths(file: string, exported: ReadonlyMap<string, string>): { text: string; named: string[] } {
  const source = readFileSync(file, 'utf8')
  const named: string[] = []
  let [text, at] = ['', 0]
  new Visitor({
    Literal({ value, start, end }) {
      if (typeof value !== 'string') return
      const isImported = /(?:from |import\()$/.test(source.slice(Math.max(0, start - 7), start))
      const other = (isImported ? exported.get(value) : undefined) ?? join(dirname(file), value)
      if (!other.endsWith('.ts') || !existsSync(other)) return
      named.push(other)
      text += `${source.slice(at, start)}'./${toJavaScript(relative(dirname(file), other))}'`
      at = end
    },
  }).visit(parseSync(file, source).program)
  return { text: text + source.slice(at), named }
}

/** Files that the code may read at run time. */
function copyOtherFiles({ folder, version }: Workspace, outDir: string): void {
  const target = join(outDir, basename(folder))
  mkdirSync(target, { recursive: true })
  writeJson(join(target, 'package.json'), { version, type: 'module' })
  for (const file of globSync('src/**/*.*', { cwd: folder }))
    if (!/\.(?:ts|md)$/.test(file)) cpSync(join(folder, file), join(target, file))
}
