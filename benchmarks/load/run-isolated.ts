import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { findMissing, KEEPER } from '../../test/support/namespaces/keeper.ts'

/** Runs a program with this one's arguments, in namespaces and cgroups of its own, so that no process outlasts it. */
export async function runIsolated(program: URL): Promise<number> {
  const missing = findMissing(['ip', 'unshare'], [])
  if (missing !== undefined) throw new Error(`Cannot run: ${missing}.`)
  const run = [process.execPath, ...process.execArgv, fileURLToPath(program), ...process.argv.slice(2)]
  const withLoopback = ['bash', '-c', 'ip link set lo up && exec "$@"', 'bash']
  const args = [KEEPER, `/run/waiter-benchmark-${process.pid}.pid`, ...withLoopback, ...run]
  const [code] = await once(spawn('bash', args, { stdio: 'inherit' }), 'exit')
  return code ?? 1
}
