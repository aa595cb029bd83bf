import { spawnSync } from 'node:child_process'
import { realpathSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { cachingEnvironment, pinnedNode } from './install.mjs'

/**
 * Runs a program of this project in this process, with its arguments.
 *
 * @param {string} program the path of its file
 * @param {{ isServer: boolean }} options isServer: it runs or installs Waiter itself, which gets the pinned Node, because it
 *   relies on Node's internals and on flags of V8.
 */
export async function runInForeground(program, { isServer }) {
  const node = isServer ? pinnedNode() : process.execPath
  if (realpathSync(node) !== realpathSync(process.execPath) && canReplaceThisProcess(node))
    process.execve(node, [node, program, ...process.argv.slice(2)], cachingEnvironment())
  // The processes that the program forks inherit the variable.
  process.env.NODE_COMPILE_CACHE = cachingEnvironment().NODE_COMPILE_CACHE
  process.getBuiltinModule('node:module').enableCompileCache()
  await import(pathToFileURL(program).href)
}

/** `execve` would close an IPC channel. It aborts if the pinned Node cannot run here, as on Alpine. */
function canReplaceThisProcess(node) {
  return !process.connected && spawnSync(node, ['--version'], { stdio: 'ignore' }).status === 0
}
