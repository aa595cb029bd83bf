/** The entry point of the `waiter` command. */
import { WaiterError } from '@waiter/base'
import { exitCodeOf } from './errors.ts'
import { createProcessIo } from './io.ts'
import { ownHome } from './own-user.ts'
import { runProgram } from './program.ts'

// Exit when the IPC channel closes, which means that the parent process was killed. The channel itself must not keep
// this process alive.
process.on('disconnect', () => process.exit(1))
process.channel?.unref()

const io = createProcessIo(ownHome())
try {
  process.exitCode = await runProgram(process.argv.slice(2), io)
} catch (error) {
  if (error instanceof WaiterError) io.err(`waiter: ${error.message}`)
  else {
    io.err('waiter: a bug kept this command from ending well')
    console.error(error)
  }
  process.exitCode = exitCodeOf(error)
}
