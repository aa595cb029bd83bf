import { cpSync, globSync, mkdirSync, rmSync } from 'node:fs'
import { basename, dirname, join, posix, relative } from 'node:path'
import ts from 'typescript'
import { ROOT, type Workspace, writeJson } from './workspaces.ts'

const PACKAGES = join(ROOT, 'packages')

/**
 * Compiles the entry files and everything that they import to JavaScript, declarations and source maps. `outDir` gets the
 * layout of `packages`, so relative paths stay right. Types are not checked here: `npm run typecheck` does that.
 */
export function compile(workspaces: readonly Workspace[], entries: readonly string[], outDir: string): void {
  rmSync(outDir, { recursive: true, force: true })
  const exported = new Map(workspaces.flatMap(listExports))
  const { config } = ts.readConfigFile(join(ROOT, 'tsconfig.base.json'), ts.sys.readFile)
  const program = ts.createProgram(entries, {
    ...ts.convertCompilerOptionsFromJson(config.compilerOptions, ROOT).options,
    rootDir: PACKAGES,
    outDir,
    paths: Object.fromEntries([...exported].map(([specifier, file]) => [specifier, [file]])),
    types: ['node'],
    noCheck: true,
    allowImportingTsExtensions: false,
    composite: false,
    isolatedDeclarations: false,
    emitDeclarationOnly: false,
    declaration: true,
    sourceMap: true,
    inlineSources: true,
  })
  const names = new Set(program.getSourceFiles().map(({ fileName }) => basename(fileName)))
  const { diagnostics } = program.emit(undefined, undefined, undefined, false, {
    after: [rewritePaths(exported, names)],
    afterDeclarations: [rewritePaths(exported, names)],
  })
  const problems = [...program.getOptionsDiagnostics(), ...program.getSyntacticDiagnostics(), ...diagnostics]
  if (problems.length > 0) throw new Error(ts.formatDiagnostics(problems, ts.createCompilerHost({})))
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
 * Imports of workspaces become relative. Every string that names a compiled file gets the extension `.js`: this covers imports
 * and the programs of child processes.
 */
function rewritePaths<Root extends ts.SourceFile | ts.Bundle>(
  exported: ReadonlyMap<string, string>,
  names: ReadonlySet<string>,
): ts.TransformerFactory<Root> {
  return context => root => {
    if (!ts.isSourceFile(root)) return root
    const rewrite = (node: ts.StringLiteral, parent: ts.Node): ts.Node => {
      const file = takesModuleName(parent) ? exported.get(node.text) : undefined
      const path = file === undefined ? node.text : relative(dirname(root.fileName), file)
      return names.has(basename(path)) ? context.factory.createStringLiteral(toJavaScript(path), true) : node
    }
    const visit = <Node extends ts.Node>(parent: Node): Node =>
      ts.visitEachChild(parent, node => (ts.isStringLiteral(node) ? rewrite(node, parent) : visit(node)), context)
    return visit(root)
  }
}

function takesModuleName(node: ts.Node): boolean {
  if (ts.isCallExpression(node)) return node.expression.kind === ts.SyntaxKind.ImportKeyword
  return ts.isImportDeclaration(node) || ts.isExportDeclaration(node) || ts.isLiteralTypeNode(node)
}

/** Files that the code may read at run time. */
function copyOtherFiles({ folder, version }: Workspace, outDir: string): void {
  const target = join(outDir, basename(folder))
  mkdirSync(target, { recursive: true })
  writeJson(join(target, 'package.json'), { version, type: 'module' })
  for (const file of globSync('src/**/*.*', { cwd: folder }))
    if (!/\.(?:ts|md)$/.test(file)) cpSync(join(folder, file), join(target, file))
}
