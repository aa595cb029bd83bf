/** Lets Waiter's code see this computer's files under the paths of Windows, on the drive `Z:`. */
import { type SpawnSyncOptions, spawnSync } from 'node:child_process'
import fs from 'node:fs'
import { registerHooks } from 'node:module'
import { win32 } from 'node:path'

export const toWindows = (path: string): string => path.replace(/^\//, 'Z:/').replaceAll('/', '\\')
const fromWindows = (path: string): string => path.replace(/^Z:/, '').replaceAll('\\', '/')

const TAKE_A_PATH = ['existsSync', 'lstatSync', 'openSync', 'readdirSync', 'readFileSync', 'statSync'] as const

const REPLACEMENTS: Readonly<Record<string, object>> = {
  'node:path': win32,
  'node:child_process': {
    spawnSync: (program: string, args: string[], options: SpawnSyncOptions) =>
      spawnSync(program, args, { ...options, cwd: fromWindows(String(options.cwd)) }),
  },
  'node:fs': {
    ...Object.fromEntries(
      TAKE_A_PATH.map(name => [
        name,
        (file: unknown, ...rest: unknown[]) =>
          Reflect.apply(fs[name], fs, [typeof file === 'string' ? fromWindows(file) : file, ...rest]),
      ]),
    ),
    readlinkSync: (path: string) => toWindows(fs.readlinkSync(fromWindows(path))),
    realpathSync: (path: string) => toWindows(fs.realpathSync(fromWindows(path))),
    globSync: (patterns: string[], options: { cwd: string }) =>
      fs.globSync(patterns, { ...options, cwd: fromWindows(options.cwd) }).map(toWindows),
  },
}

/** The sources of the command and of `@waiter/releases`, and the module through which they open files. */
const AFFECTED = /\/packages\/(cli\/src\/|releases\/src\/|base\/src\/node\/open-file\.ts)/

/** This affects only the modules that the process imports afterwards. */
export function useWindowsPaths(): void {
  Object.assign(globalThis, { windowsModules: REPLACEMENTS })
  registerHooks({
    resolve(name, context, next) {
      const replacement = REPLACEMENTS[name]
      if (replacement === undefined || !AFFECTED.test(context.parentURL ?? '')) return next(name, context)
      const source = `export * from '${name}'; export const { ${Object.keys(replacement)} } = windowsModules['${name}']`
      return { url: `data:text/javascript,${encodeURIComponent(source)}`, shortCircuit: true }
    },
  })
}
