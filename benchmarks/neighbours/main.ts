/** `npm run chaos -- neighbours`. The run gets namespaces and cgroups of its own, so none of its processes outlasts it. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { findMissing, KEEPER } from '../../test/support/namespaces/keeper.ts'

const missing = findMissing(['ip', 'unshare'], [])
if (missing !== undefined) throw new Error(`Cannot run: ${missing}.`)
const run = [process.execPath, ...process.execArgv, fileURLToPath(new URL('run.ts', import.meta.url))]
const withLoopback = ['bash', '-c', 'ip link set lo up && exec "$@"', 'bash']
const args = [KEEPER, `/run/waiter-neighbours-${process.pid}.pid`, ...withLoopback, ...run, ...process.argv.slice(2)]
const [code] = await once(spawn('bash', args, { stdio: 'inherit' }), 'exit')
process.exitCode = code ?? 1
