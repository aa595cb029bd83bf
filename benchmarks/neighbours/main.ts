/** `npm run chaos -- neighbours` */
import { runIsolated } from '../load/run-isolated.ts'

process.exitCode = await runIsolated(new URL('run.ts', import.meta.url))
