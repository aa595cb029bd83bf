/** A launcher that a supervisor has started. */
import { launch } from './launch.ts'
import { SupervisorLink } from './reload/supervisor-link.ts'

process.on('disconnect', () => process.exit(1))
await launch(process.argv.slice(2), { command: 'waiter supervise', supervisor: new SupervisorLink() })
// Only --help comes here. The channel would keep this process alive.
process.channel?.unref()
