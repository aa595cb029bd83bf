/** Loads the code of each kind of process once, so that Node's compile cache has it. */
import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { ENGINE_FLAGS } from '../launcher/router-workers.ts'
import { controlEngineFlags } from './control-engine-flags.ts'

// Node keeps one cache for each set of V8 flags. The launcher ends after `--help`, and the others end without a launcher.
for (const [program, flags] of [
  ['../main.ts', []],
  ['./router-main.ts', ENGINE_FLAGS],
  ['./control-main.ts', controlEngineFlags([...process.execArgv, process.env['NODE_OPTIONS'] ?? ''])],
] as const) {
  const file = fileURLToPath(new URL(program, import.meta.url))
  spawn(process.execPath, [...process.execArgv, ...flags, file, '--help'], { stdio: 'ignore' })
}
