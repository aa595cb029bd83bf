import { execFileSync } from 'node:child_process'
import { Socket } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { attempt } from '@waiter/base'
import type { System } from '@waiter/base/system'
import type { TerminalSize } from '@waiter/services'
import type { TaskClient } from './task-client.ts'

const PASSED_SIGNALS = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGUSR2'] as const
/** The host stops a task whose client is silent, and the client reads nothing while its own reader is slow. */
const SIGN_OF_LIFE_MS = 15_000
/** Ctrl-C may arrive twice within this time: from the terminal, and from a parent process that passes it on. */
const ECHO_MS = 100
const INPUT_RETRY_MS = 100
const PIECE_BYTES = 256 * 1024
const DEFAULT_SIZE = { rows: 24, columns: 80 }

export function readTerminalSize(): TerminalSize {
  const { rows, columns } = process.stdout
  return rows > 0 && columns > 0 ? { rows, columns } : DEFAULT_SIZE
}

/**
 * Passes this process's input and signals on to a task. A call that fails is dropped here, because the reader of the
 * output meets the same failure, and reports it.
 *
 * @returns a function that undoes this
 */
export function attach(task: TaskClient, hasTerminal: boolean, system: System): () => void {
  const send = (input: Parameters<TaskClient['send']>[0]): void => void task.send(input).catch(() => undefined)
  const sentAtMs = new Map<string, number>()
  const onSignal = (signal: (typeof PASSED_SIGNALS)[number]): void => {
    if (performance.now() - (sentAtMs.get(signal) ?? Number.NEGATIVE_INFINITY) < ECHO_MS) return
    sentAtMs.set(signal, performance.now())
    send({ signal })
  }
  const onResize = (): void => send({ size: readTerminalSize() })
  const timer = setInterval(() => send({}), SIGN_OF_LIFE_MS)
  for (const signal of PASSED_SIGNALS) process.on(signal, onSignal)
  // Other commands exit when their output is closed. Here that would leave the task waiting for its reader.
  process.stdout.removeAllListeners('error').on('error', () => onSignal('SIGTERM'))
  if (hasTerminal) {
    process.stdout.on('resize', onResize)
    enterRawMode(system)
  }
  passInput(task).catch(() => undefined)
  return () => {
    clearInterval(timer)
    for (const signal of PASSED_SIGNALS) process.off(signal, onSignal)
    process.stdout.off('resize', onResize)
    if (hasTerminal) process.stdin.setRawMode(false)
    // Only a pipe or a terminal keeps the process alive. Destroying the stream of a file would close descriptor 0, and
    // libuv aborts the process when it closes whatever has got that number next.
    if (process.stdin instanceof Socket) process.stdin.destroy()
  }
}

/** Node's raw mode still turns a line feed into a new line, which garbles the screen of an editor. Leaving it undoes both. */
function enterRawMode({ hasUnixShell }: System): void {
  process.stdin.setRawMode(true)
  if (!hasUnixShell) return
  // A child that inherited stdin would make it blocking, also for this process.
  // Without that program, shells work all the same.
  attempt(() => execFileSync('sh', ['-c', 'stty -opost </dev/tty'], { stdio: 'ignore' }))
}

async function passInput(task: TaskClient): Promise<void> {
  let at = 0
  const deliver = async (bytes: Buffer, last: boolean): Promise<void> => {
    const stdin = { at, base64: bytes.toString('base64'), last }
    at += bytes.length
    while ((await task.send({ stdin })) < at) await pause(INPUT_RETRY_MS, undefined, { signal: task.ended })
  }
  try {
    for await (const chunk of process.stdin.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>)
      for (let from = 0; from < chunk.length; from += PIECE_BYTES)
        await deliver(chunk.subarray(from, from + PIECE_BYTES), false)
  } finally {
    if (!task.ended.aborted) await deliver(Buffer.alloc(0), true)
  }
}
