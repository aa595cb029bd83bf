/** The entry point of a launcher that runs under a supervisor. */
import { launch } from './launch.ts'
import { SupervisorLink } from './reload/supervisor-link.ts'

process.on('disconnect', () => process.exit(1))
await launch(process.argv.slice(2), { command: 'waiter supervise', supervisor: new SupervisorLink() })
// `launch` returns only for --help. Unref the IPC channel, which would keep the process alive.
process.channel?.unref()
