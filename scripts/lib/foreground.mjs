// Runs on the machine's own Node (20 or newer): plain JavaScript, no dependencies.
import { spawn, spawnSync } from 'node:child_process'
import { realpathSync } from 'node:fs'
import { constants } from 'node:os'
import { pathToFileURL } from 'node:url'
import { cachingEnvironment, canRunClient, pinnedNode } from './install.mjs'

/**
 * Runs a program of this project on the pinned Node with the arguments of this process, and ends as it does.
 *
 * @param {string} program the path of its file
 * @param {{ stdin: 'ignore' | 'inherit', isResident: boolean, isClient?: boolean }} options isResident: it runs until it
 *   is stopped. isClient: it is the built command, which also runs on Node 22 if there is no pinned Node for this machine.
 */
export async function runInForeground(program, { stdin, isResident, isClient = false }) {
  const node = pinnedNode({ isClient })
  // With musl, as on Alpine, npm installs the pinned Node, but it does not start.
  const isOwnNodeEnough = isClient && canRunClient()
  if (realpathSync(node) === realpathSync(process.execPath)) await runHere(program)
  else if (isResident && canReplaceThisProcess(node))
    process.execve(node, [node, program, ...process.argv.slice(2)], cachingEnvironment())
  else runAsChild(node, program, stdin, isOwnNodeEnough ? () => runHere(program) : reportFailedStart)
}

/**
 * Whether the pinned Node can take the place of this process, which saves the memory of a parent that only waits.
 * `execve` exists since Node 22.15. It would close an IPC channel, and it aborts if the pinned Node cannot run here.
 */
function canReplaceThisProcess(node) {
  if (process.execve === undefined || process.connected) return false
  return spawnSync(node, ['--version'], { stdio: 'ignore' }).status === 0
}

async function runHere(program) {
  // The processes that the program forks inherit the variable.
  process.env.NODE_COMPILE_CACHE = cachingEnvironment().NODE_COMPILE_CACHE
  process.getBuiltinModule('node:module').enableCompileCache()
  await import(pathToFileURL(program).href)
}

function runAsChild(node, program, stdin, onFailedStart) {
  // The IPC channel tells the child when this process dies, however it dies: a Waiter then ends as well, and the next
  // start adopts its instances.
  const child = spawn(node, [program, ...process.argv.slice(2)], {
    env: cachingEnvironment(),
    stdio: [stdin, 'inherit', 'inherit', 'ipc'],
  })
  if (child.pid === undefined) return void child.on('error', onFailedStart)
  // A terminal sends Ctrl-C to the whole group; a supervisor sends it to us alone. The child counts a repeated signal
  // only after a pause, so passing it on is safe in both cases.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => child.kill(signal))
  child.on('exit', (code, signal) => process.exit(code ?? 128 + (constants.signals[signal] ?? 0)))
}

function reportFailedStart(error) {
  console.error(`waiter: cannot start Node: ${error.message}`)
  process.exit(1)
}
