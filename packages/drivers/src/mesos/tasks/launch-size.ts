import { schedulerError } from '@waiter/schedulers'

/**
 * Mesos passes a task's command and variables to its launcher as JSON in one argument, and Linux limits an argument to
 * 128 KiB. The agent adds variables of its own, so a task just below the limit can still fail.
 */
export const LAUNCH_BYTES_MAX: number = 128 * 1024

/**
 * Refuses a task that the launcher of Mesos could not start. Mesos would report only that the command has exited with
 * code 7.
 *
 * @throws WaiterError `WTR_UNSUPPORTED_SERVICE`
 */
export function assertLaunchSize(command: unknown, env: Readonly<Record<string, string>>, advice: string): void {
  const variables = Object.entries(env).map(([name, value]) => ({ name, type: 'VALUE', value }))
  // The argument has the variables twice: in the command, and in the complete environment.
  const bytes = Buffer.byteLength(JSON.stringify([command, variables, variables]))
  if (bytes <= LAUNCH_BYTES_MAX) return
  throw schedulerError(
    'WTR_UNSUPPORTED_SERVICE',
    `The command and its variables take ${Math.ceil(bytes / 1024)} KiB in the form that Mesos launches, and the limit is ${LAUNCH_BYTES_MAX / 1024} KiB. ${advice}`,
  )
}
