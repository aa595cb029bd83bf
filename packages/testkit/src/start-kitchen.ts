import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { backendCommand, CACHE_PREFIX } from './backend-command.ts'
import { waitForLine } from './wait.ts'

/** A kitchen (the test backend) that runs in its own process. */
export interface StartedKitchen {
  readonly port: number
  readonly pid: number
  /** `http://127.0.0.1:<port>` (`https` with TLS flags). */
  readonly url: string
  /** Resolves with the exit code, or the name of the signal, however the process ended. */
  readonly exited: Promise<number | string>
  /** Ends the process and waits until it is gone. */
  stop(): Promise<void>
}

/** The options of the kitchen process. */
export interface StartKitchenOptions {
  /** Flags for the kitchen; by default it listens on 127.0.0.1 at a port the system chooses. */
  readonly args?: readonly string[]
  /** Variables to add to the environment that the kitchen inherits. */
  readonly env?: Readonly<Record<string, string>>
}

const MAIN = fileURLToPath(new URL('kitchen/main.ts', import.meta.url))

/** The startup timeout. It is long enough for a busy machine, so only a hung process reaches it. */
const START_MS_MAX = 20_000

/**
 * Starts the test backend in its own process, and waits until it listens.
 *
 * @throws {Error} with the backend's output, if it exits instead
 */
export async function startKitchen(options: StartKitchenOptions = {}): Promise<StartedKitchen> {
  const child = spawn(process.execPath, [MAIN, '--port', '0', '--hostname', '127.0.0.1', ...(options.args ?? [])], {
    env: { ...process.env, NODE_COMPILE_CACHE: `${CACHE_PREFIX}${process.getuid?.()}`, ...options.env },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const exited = new Promise<number | string>((resolve, reject) => {
    child.once('error', reject)
    child.once('close', (code, signal) => resolve(code ?? signal ?? 'unknown'))
  })
  let complaints = ''
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    complaints = (complaints + text).slice(-COMPLAINT_CHARS_MAX)
  })
  const line = waitForLine(child.stdout, /listening on (https?:\/\/\S+:(\d+))/, { timeoutMs: START_MS_MAX })
  const died = exited.then(how => {
    throw new Error(`the kitchen ended (${how}) instead of listening: ${complaints}`)
  })
  try {
    // If the output ends without the expected line, report the exit, which is more informative.
    const found = await Promise.race([line.catch(() => died), died])
    // Discard the remaining output, because the child process would block if nobody read it.
    child.stdout.resume()
    return {
      port: Number(found[2]),
      pid: child.pid as number,
      url: found[1] as string,
      exited,
      stop: async () => {
        child.kill('SIGKILL')
        await exited
      },
    }
  } catch (error) {
    child.kill('SIGKILL')
    throw error
  } finally {
    died.catch(() => undefined)
    line.catch(() => undefined)
  }
}

const COMPLAINT_CHARS_MAX = 10_000

/**
 * Returns a shell command for service descriptions that runs the test backend on `$PORT0`, on all interfaces.
 *
 * @param flags appended unchanged, so the caller must quote them
 */
export function kitchenCommand(flags = ''): string {
  const command = `${backendCommand(MAIN)} --port $PORT0`
  return flags === '' ? command : `${command} ${flags}`
}
