import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { delimiter, resolve } from 'node:path'
import { text } from 'node:stream/consumers'

export interface CommandOptions {
  readonly input?: string
  readonly cwd?: string
  readonly timeoutMs?: number
}

const COMMAND_MS_MAX = 300_000

/** Runs a program and returns its stdout. If it fails, the error has all its output. */
export async function run(program: string, args: readonly string[], options: CommandOptions = {}): Promise<string> {
  const { input, cwd, timeoutMs = COMMAND_MS_MAX } = options
  const child = spawn(program, args, { cwd, timeout: timeoutMs, killSignal: 'SIGKILL' })
  // A program may end without reading its input.
  child.stdin.on('error', () => {}).end(input)
  const [stdout, stderr, [code, signal]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'exit'),
  ])
  if (code !== 0) throw new Error(`\`${program} ${args.join(' ')}\` ended with ${code ?? signal}:\n${stdout}${stderr}`)
  return stdout
}

export function findProgram(name: string): string | undefined {
  const folders = (process.env['PATH'] ?? '').split(delimiter)
  return folders.map(folder => resolve(folder, name)).find(existsSync)
}
