import { spawn } from 'node:child_process'
import { existsSync, openSync, readdirSync, readFileSync } from 'node:fs'
import { LOGS } from '../layout.ts'

/** Starts a program that runs as long as the cluster. If it ends, the cluster ends, so that no test waits in vain. */
export function startDaemon(name: string, program: string, args: readonly string[]): void {
  const log = openSync(`${LOGS}/${name}.log`, 'a')
  // Fewer garbage collections leave more of the CPU to the tests.
  const child = spawn(program, args, { stdio: ['ignore', log, log], env: { ...process.env, GOGC: '300' } })
  child.once('exit', (code, signal) => {
    console.error(`${describeLogs()}\nThe cluster ends, because ${name} has ended with ${code ?? signal}.`)
    process.exit(1)
  })
}

/** Returns the last lines of each daemon. */
export function describeLogs(): string {
  const describe = (file: string): string => {
    const lines = readFileSync(`${LOGS}/${file}`, 'utf8').trimEnd().split('\n').slice(-8)
    return [`--- ${file}`, ...lines.map(line => line.slice(0, 400))].join('\n')
  }
  return existsSync(LOGS) ? readdirSync(LOGS).map(describe).join('\n') : ''
}

export function toFlags(values: Readonly<Record<string, string | number | boolean>>): string[] {
  return Object.entries(values).map(([name, value]) => `--${name}=${value}`)
}
