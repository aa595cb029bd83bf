import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, existsSync, openSync, readdirSync, readFileSync } from 'node:fs'
import { LOGS, STATE } from './layout.ts'

/** Starts a program that may outlive this process. The kernel ends it with the namespaces. */
export function startDaemon(name: string, [program = '', ...args]: readonly string[]): ChildProcess {
  const log = openSync(`${LOGS}/${name}.log`, 'a')
  // Podman's conmon writes a file `oom` into its working directory, which must not be the checkout.
  const child = spawn(program, args, { cwd: STATE, stdio: ['ignore', log, log], detached: true })
  closeSync(log)
  child.unref()
  return child
}

/** Returns the last lines of each daemon. */
export function describeLogs(): string {
  const describe = (file: string): string => {
    const lines = readFileSync(`${LOGS}/${file}`, 'utf8').trimEnd().split('\n').slice(-8)
    return [`--- ${file}`, ...lines.map(line => line.slice(0, 400))].join('\n')
  }
  return existsSync(LOGS) ? readdirSync(LOGS).map(describe).join('\n') : ''
}
