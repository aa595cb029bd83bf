import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'

/**
 * How long a prompt waits for an answer if stdin is a pipe, which a script may leave open without ever writing. At a
 * terminal, the prompt waits indefinitely.
 */
export const PIPED_ANSWER_MS = 3_000
const ANSWER_CHARS_MAX = 1_024

/** Returns a function that reads one line, or undefined if none comes. The stream is paused between the calls. */
export function createAnswerReader(input: Readable & { readonly isTTY?: boolean }): () => Promise<string | undefined> {
  let pending = ''
  const hasLine = (): boolean => pending.includes('\n') || pending.length > ANSWER_CHARS_MAX
  const fill = async (): Promise<void> => {
    const { promise, resolve } = Promise.withResolvers<void>()
    const take = (chunk: Buffer): void => {
      pending += chunk.toString()
      if (hasLine()) resolve()
    }
    const timer = input.isTTY === true ? undefined : setTimeout(resolve, PIPED_ANSWER_MS)
    input.on('data', take).on('end', resolve).on('error', resolve).resume()
    await promise
    clearTimeout(timer)
    input.pause().off('data', take).off('end', resolve).off('error', resolve)
  }
  return async () => {
    if (!hasLine() && input.readable) await fill()
    if (pending === '') return undefined
    const [line = ''] = pending.split('\n', 1)
    pending = pending.slice(line.length + 1)
    return line.trim()
  }
}

/** Reads one line from a terminal with its echo turned off. Resolves with undefined after Ctrl-C or Ctrl-D. */
export function readHiddenLine(input: Readable): Promise<string | undefined> {
  // Readline puts a terminal into raw mode, and has no output to which it could echo.
  const reader = createInterface({ input, terminal: true, historySize: 0 })
  const { promise, resolve } = Promise.withResolvers<string | undefined>()
  reader.once('line', resolve).once('close', () => resolve(undefined))
  return promise.finally(() => reader.close())
}
