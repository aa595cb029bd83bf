import { controlEngineFlags } from '../process/control-engine-flags.ts'
import { MALLOC_SETTINGS } from '../process/supervised-child.ts'
import type { StartOptions } from './options.ts'
import { ENGINE_FLAGS } from './router-workers.ts'

/**
 * Starts this process afresh with the flags of the child that will run in it, because V8 reads most of them only at its
 * start. It returns if the process has them, or if it has an IPC channel, which would not survive.
 */
export function takeChildFlags(roles: StartOptions['roles']): void {
  const { execPath, execArgv, argv, env } = process
  const missing =
    roles === 'router'
      ? ENGINE_FLAGS.filter(flag => !execArgv.includes(flag))
      : controlEngineFlags([...execArgv, env['NODE_OPTIONS'] ?? ''])
  if (missing.length === 0 || process.connected) return
  process.execve!(execPath, [execPath, ...execArgv, ...missing, ...argv.slice(1)], { ...MALLOC_SETTINGS, ...env })
}
