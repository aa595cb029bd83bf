import { fastKitchenCommand } from '@waiter/testkit'
import type { Behaviour } from '@waiter/testkit/scheduler-contract'
import { answeringCommand, healthyCommand, SILENT } from './commands.ts'

/** Commands that behave like this. */
export const COMMANDS: Readonly<Record<Behaviour, string>> = {
  healthy: fastKitchenCommand(),
  fails: 'exit 3',
  silent: SILENT,
  stubborn: healthyCommand('0.0.0.0', 'process.on("SIGTERM",()=>{})'),
  hiccups: answeringCommand('n===2?503:200'),
  sickens: answeringCommand('n===1?200:503'),
  pageless: answeringCommand('404'),
}
