/** `npm run pack:libraries [-- FOLDER]`: one package file for each library. Each contains the workspaces that it needs. */
import { execFileSync } from 'node:child_process'
import { cpSync, globSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join, resolve } from 'node:path'
import { compile, listExports, toJavaScript } from './compile.ts'
import { externalDependencies, ROOT, readJson, readWorkspaces, writeJson } from './workspaces.ts'

const LIBRARIES = ['raft-ts', '@waiter/proxy', '@waiter/gossip']

const destination = resolve(process.argv[2] ?? '.')
const scratch = mkdtempSync(join(tmpdir(), 'waiter-libraries-'))
const compiled = join(scratch, 'dist')
try {
  mkdirSync(destination, { recursive: true })
  const workspaces = LIBRARIES.flatMap(readWorkspaces)
  const entries = workspaces.flatMap(listExports).map(([, file]) => file)
  compile(workspaces, entries, compiled)
  execFileSync('npm', ['pack', '--loglevel=error', ...LIBRARIES.map(assemble)], { cwd: destination, stdio: 'inherit' })
} finally {
  rmSync(scratch, { recursive: true })
}

/** @returns the folder to pack */
function assemble(name: string): string {
  const workspaces = readWorkspaces(name)
  const [{ folder, version, description, exports = {} }] = workspaces
  const target = join(scratch, basename(folder))
  for (const part of workspaces.map(workspace => basename(workspace.folder)))
    cpSync(join(compiled, part), join(target, 'dist', part), { recursive: true })
  for (const page of globSync('*.md', { cwd: folder })) cpSync(join(folder, page), join(target, page))
  cpSync(join(ROOT, 'LICENSE'), join(target, 'LICENSE'))
  const { license, engines } = readJson(join(ROOT, 'package.json'))
  const toCompiled = (file: string): string => `./${join('dist', basename(folder), toJavaScript(file))}`
  writeJson(join(target, 'package.json'), {
    name,
    version,
    description,
    license,
    type: 'module',
    engines,
    exports: Object.fromEntries(Object.entries(exports).map(([path, file]) => [path, toCompiled(file)])),
    dependencies: externalDependencies(workspaces),
  })
  return target
}
