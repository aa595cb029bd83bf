import { accessSync, constants } from 'node:fs'
import { delimiter, isAbsolute, join } from 'node:path'
import { WaiterError } from '@waiter/base'
import { readBootId } from './process-table.ts'

/** The usual path of Bash. Other distributions (NixOS) have it elsewhere in the PATH. */
const USUAL_SHELL = '/bin/bash'

/** Returns the path of Bash, which starts instances, or null if it is not installed. */
export function findShell(path: string = process.env.PATH ?? '', usual: string = USUAL_SHELL): string | null {
  const folders = path.split(delimiter).filter(isAbsolute)
  return [usual, ...folders.map(folder => join(folder, 'bash'))].find(isProgram) ?? null
}

/**
 * Checks that instances can run here, before a request waits for one.
 *
 * @throws WaiterError `WTR_MACHINE` naming the missing requirement
 */
export function requireMachine(
  shell: string | null = findShell(),
  bootId: () => string = readBootId,
  platform: string = process.platform,
): void {
  if (platform !== 'linux')
    throw unfit(
      `Waiter's hosts need Linux, and this is ${platform}: start Waiter in a virtual machine or on a server, and name it with --url`,
    )
  if (shell === null) {
    throw unfit(
      `services are started by Bash, which is neither ${USUAL_SHELL} nor in the PATH: install the package bash`,
    )
  }
  try {
    bootId()
  } catch (cause) {
    throw unfit(
      `Waiter recognises its services after a restart by /proc/sys/kernel/random/boot_id, and cannot read it ` +
        `(${(cause as NodeJS.ErrnoException).code}): show all of /proc (in a systemd unit, remove ProcSubset=pid)`,
      cause,
    )
  }
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK)
    return true
  } catch {
    return false
  }
}

function unfit(message: string, cause?: unknown): WaiterError {
  return new WaiterError(`no service can run here: ${message}`, { code: 'WTR_MACHINE', cause })
}
