/** The entry point of the `waiter` command. */
import { WaiterError } from '@waiter/base'
import { exitCodeOf } from './errors.ts'
import { createProcessIo } from './io.ts'
import { ownHome } from './own-user.ts'
import { RESIDENT_COMMANDS } from './server-commands.ts'

const io = createProcessIo(ownHome())
Object.assign(process.env, io.system.ownVariables)
const args = process.argv.slice(2)
// A resident command would keep the other commands in memory, so it skips their parser unless that has to remove a `--`.
const resident = args.includes('--') ? undefined : RESIDENT_COMMANDS.get(args[0] ?? '')
try {
  if (resident !== undefined) await resident(io, args.slice(1))
  else process.exitCode = await (await import('./program.ts')).runProgram(args, io)
} catch (error) {
  if (error instanceof WaiterError) io.err(`waiter: ${error.message}`)
  else {
    io.err('waiter: a bug kept this command from ending well')
    console.error(error)
  }
  process.exitCode = exitCodeOf(error)
}
