import { fstatSync, writeFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { isatty } from 'node:tty'
import { styleText } from 'node:util'
import { cliError } from './errors.ts'
import { printable } from './output/printable.ts'
import { createAnswerReader } from './prompt.ts'
import { isOn } from './yes-or-no.ts'

/** A command's access to its streams, terminal and environment. */
export interface Io {
  /** Output for the calling user or program. */
  out(text: string): void
  /** Writes raw bytes, and resolves when the stream can take more. */
  outBytes(bytes: Uint8Array): Promise<void>
  /** Writes errors, hints and progress, with control characters escaped. */
  err(text: string): void
  /** In colour when stdout is a terminal that has colours; plain otherwise. */
  style(how: Style, text: string): string
  /** @throws WaiterError if the input exceeds `bytesMax` */
  readStdin(bytesMax: number): Promise<Uint8Array>
  /** Lines of standard input as they come. */
  stdinLines(): AsyncIterable<string>
  /** Asks on stderr, and reads a line of standard input. Undefined: there is no answer. */
  ask(question: string): Promise<string | undefined>
  /** A person can see questions and answer them. */
  readonly isInteractive: boolean
  /** The terminal's width, or undefined if stdout is not a terminal. */
  readonly columns: number | undefined
  /** The terminal's size now, because windows are resized. */
  screenSize?(): { readonly columns: number; readonly rows: number } | undefined
  readonly environment: Readonly<Record<string, string | undefined>>
  readonly workingDirectory: string
  readonly homeDirectory: string
}

export type Style = 'bold' | 'green' | 'red' | 'yellow' | 'dim'

/** The streams of this process. */
export function createProcessIo(homeDirectory: string): Io {
  // A closed pipe is not an error, as in `waiter logs x | head`.
  process.stdout.on('error', (error: NodeJS.ErrnoException) => process.exit(error.code === 'EPIPE' ? 0 : 1))
  const validateStream = !isOn(process.env['WAITER_FORCE_CLI_TTY'])
  let readAnswer: (() => Promise<string | undefined>) | undefined
  const write = fstatSync(1).isFile() ? writeToFile : writeToStream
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
    isInteractive: isatty(0) && isatty(2),
    columns: process.stdout.isTTY ? process.stdout.columns : undefined,
    screenSize: () => (process.stdout.rows > 0 ? process.stdout : undefined),
    environment: process.env,
    workingDirectory: process.cwd(),
    homeDirectory,
  }
}

function writeToStream(data: string | Uint8Array): Promise<void> {
  return new Promise(resolve => process.stdout.write(data, () => resolve()))
}

/** `process.stdout` ignores a short write to a file, so the command would succeed with truncated output. */
async function writeToFile(data: string | Uint8Array): Promise<void> {
  try {
    writeFileSync(1, data)
  } catch (error) {
    process.stderr.write(`waiter: cannot write the output: ${(error as Error).message}\n`)
    process.exit(1)
  }
}

async function readStdin(bytesMax: number): Promise<Uint8Array> {
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of process.stdin as AsyncIterable<Buffer>) {
    size += chunk.length
    if (size > bytesMax) throw cliError('document', `it is larger than ${bytesMax} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}
