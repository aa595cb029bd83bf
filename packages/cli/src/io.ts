import { fstatSync, writeFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { isatty } from 'node:tty'
import { styleText } from 'node:util'
import { attempt, printable } from '@waiter/base'
import { readBody } from '@waiter/base/http'
import { type System, THIS_SYSTEM } from '@waiter/base/system'
import { cliError } from './errors.ts'
import { createAnswerReader, readHiddenLine } from './prompt.ts'
import { isOn } from './yes-or-no.ts'

/** A command's access to its streams, terminal and environment. */
export interface Io {
  /** Writes a line to stdout. */
  out(text: string): void
  /** Writes raw bytes, and resolves when the stream can take more. */
  outBytes(bytes: Uint8Array): Promise<void>
  /** Writes errors, hints and progress, with control characters escaped. */
  err(text: string): void
  /** Styles the text if stdout is a colour terminal, and returns it unchanged otherwise. */
  style(how: Style, text: string): string
  /** @throws WaiterError if the input exceeds `bytesMax` */
  readStdin(bytesMax: number): Promise<Uint8Array>
  /** Yields the lines of standard input as they arrive. */
  stdinLines(): AsyncIterable<string>
  /** Prompts on stderr and reads a line of standard input. Returns undefined if there is no answer. */
  ask(question: string): Promise<string | undefined>
  /** Prompts at the terminal, and reads a line without showing it. Returns undefined after Ctrl-C or Ctrl-D. */
  askHidden(question: string): Promise<string | undefined>
  /** True if a user at a terminal can see and answer prompts. */
  readonly isInteractive: boolean
  /** The terminal's width, or undefined if stdout is not a terminal. */
  readonly columns: number | undefined
  /** Returns the terminal's current size, which changes when the window is resized. */
  screenSize?(): { readonly columns: number; readonly rows: number } | undefined
  readonly environment: Readonly<Record<string, string | undefined>>
  readonly workingDirectory: string
  readonly homeDirectory: string
  readonly system: System
}

export type Style = 'bold' | 'green' | 'red' | 'yellow' | 'dim'

/** Creates an `Io` from this process's standard streams. */
export function createProcessIo(homeDirectory: string): Io {
  // A closed pipe is not an error, as in `waiter logs x | head`.
  process.stdout.on('error', (error: NodeJS.ErrnoException) => process.exit(error.code === 'EPIPE' ? 0 : 1))
  const validateStream = !isOn(process.env['WAITER_FORCE_CLI_TTY'])
  let readAnswer: (() => Promise<string | undefined>) | undefined
  const write = !isatty(1) && fstatSync(1).isFile() ? writeToFile : writeToStream
  return {
    out: text => void write(`${text}\n`),
    outBytes: write,
    err: text => void process.stderr.write(`${printable(text)}\n`),
    // Honours NO_COLOR, FORCE_COLOR and whether stdout is a terminal.
    style: (how, text) => styleText(how, text, { stream: process.stdout, validateStream }),
    readStdin,
    stdinLines: () => createInterface({ input: process.stdin }),
    ask: question => {
      process.stderr.write(`${printable(question)}${isatty(0) ? ' ' : '\n'}`)
      readAnswer ??= createAnswerReader(process.stdin)
      return readAnswer()
    },
    askHidden: async question => {
      // Turn the echo off before the prompt appears, so that a quick paste is not shown.
      const answer = readHiddenLine(process.stdin)
      process.stderr.write(`${printable(question)} `)
      return await answer.finally(() => process.stderr.write('\n'))
    },
    isInteractive: isatty(0) && isatty(2),
    columns: process.stdout.isTTY ? process.stdout.columns : undefined,
    screenSize: () => (process.stdout.rows > 0 ? process.stdout : undefined),
    environment: process.env,
    workingDirectory: findWorkingDirectory(),
    homeDirectory,
    system: THIS_SYSTEM,
  }
}

/** Returns the shell's name for the working directory if it was deleted. Most commands read no file there. */
function findWorkingDirectory(): string {
  const named = process.env['PWD'] ?? ''
  return attempt(() => process.cwd()) ?? (named.startsWith('/') ? named : '/(deleted)')
}

function writeToStream(data: string | Uint8Array): Promise<void> {
  return new Promise(resolve => process.stdout.write(data, () => resolve()))
}

/**
 * Writes to stdout when it is redirected to a file. This bypasses `process.stdout`, which ignores partial writes (as on
 * a full disk), so the command would report success with truncated output.
 */
async function writeToFile(data: string | Uint8Array): Promise<void> {
  try {
    writeFileSync(1, data)
  } catch (error) {
    process.stderr.write(`waiter: cannot write the output: ${(error as Error).message}\n`)
    process.exit(1)
  }
}

function readStdin(bytesMax: number): Promise<Uint8Array> {
  return readBody(process.stdin, bytesMax, () => cliError('document', `it is larger than ${bytesMax} bytes`))
}
