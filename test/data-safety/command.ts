import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { buffer, text } from 'node:stream/consumers'
import { within } from '@waiter/testkit'
import { createProcessIo, type Io } from '../../packages/cli/src/io.ts'
import { PORT } from './host.ts'

export interface Result {
  readonly code: number
  readonly stdout: Buffer
  readonly stderr: string
}

export type Command = (words: readonly string[], input?: Buffer) => Promise<Result>

/**
 * Returns the `waiter` command of a checkout. It runs inside this process, because a start would cost more than the rest
 * of a step. Only `waiter run` needs streams of its own.
 */
export async function openCommand(checkout: string, program: string, home: string): Promise<Command> {
  const { runProgram } = await import(join(checkout, 'packages/cli/src/program.ts'))
  const environment = { ...process.env, WAITER_URL: `http://127.0.0.1:${PORT}` }
  const common = { ...createProcessIo(home), environment, workingDirectory: home, isInteractive: false }

  const runHere: Command = async words => {
    const [out, err]: [string[], string[]] = [[], []]
    const io: Io = {
      ...common,
      out: line => void out.push(`${line}\n`),
      outBytes: async bytes => void out.push(Buffer.from(bytes).toString()),
      err: line => void err.push(`${line}\n`),
    }
    const code = await runProgram(words, io).catch((error: Error) => {
      io.err(`waiter: ${error.message}`)
      return 1
    })
    return { code, stdout: Buffer.from(out.join('')), stderr: err.join('') }
  }

  const runApart: Command = async (words, input) => {
    const child = spawn(process.execPath, [program, ...words], { cwd: home, env: environment })
    child.stdin.on('error', () => undefined).end(input)
    const [stdout, stderr, [code]] = await Promise.all([buffer(child.stdout), text(child.stderr), once(child, 'close')])
    return { code, stdout, stderr }
  }

  return (words, input) =>
    within((words[0] === 'run' ? runApart : runHere)(words, input), `waiter ${words.join(' ')}`, { timeoutMs: 300_000 })
}
