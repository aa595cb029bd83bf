/**
 * An assistant is a short-lived child process that runs functions for the launcher. Node never unloads a module, so the
 * launcher would otherwise keep code in memory that only its start needs.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { WaiterError } from '@waiter/base'

/** The functions of an assistant. Their inputs and results travel as JSON over IPC, so they may contain secrets. */
type Functions = Readonly<Record<string, (input: never) => unknown>>

interface Call {
  readonly name: string
  readonly input: unknown
}

/** A `WaiterError`, or the stack of a bug if `code` is missing. */
interface Failure {
  readonly message: string
  readonly code?: string
  readonly details?: WaiterError['details']
  /** The `details` of the gRPC error that caused it. */
  readonly grpcDetails?: unknown
}

interface Answer {
  readonly result?: unknown
  readonly failure?: Failure
}

/** A path that names an open file of the process that reads it, as the shell's `<(command)` does. */
const DESCRIPTOR_PATH = /^\/(?:dev|proc\/self)\/fd\/(\d+)$/

/** The launcher's handle of an assistant. */
export class Assistant<Offered extends Functions> {
  readonly #child: ChildProcess
  readonly #ended: Promise<never>

  /** @param paths the files that the assistant may have to read */
  constructor(entry: URL, paths: readonly string[] = []) {
    this.#child = fork(fileURLToPath(entry), [], { stdio: [0, 2, 2, ...shareDescriptors(paths), 'ipc'] })
    this.#ended = new Promise((_, reject) => {
      const fail = (why: unknown): void =>
        reject(new WaiterError(`a process of the node ended while starting (${why})`, { code: 'WTR_CHILD_DIED' }))
      this.#child.on('error', error => fail(error.message))
      this.#child.once('exit', (code, signal) => fail(signal ?? code))
    })
    this.#ended.catch(() => undefined)
  }

  /** Runs a function in the assistant, and returns or throws what it does. Only one call may be pending. */
  async call<Name extends keyof Offered & string>(
    name: Name,
    input: Parameters<Offered[Name]>[0],
  ): Promise<Awaited<ReturnType<Offered[Name]>>> {
    const answer = new Promise<Answer>(resolve => this.#child.once('message', resolve))
    // A message can only be lost if the assistant has ended, which `#ended` reports.
    if (this.#child.connected) this.#child.send({ name, input } satisfies Call, () => undefined)
    const { result, failure } = await Promise.race([answer, this.#ended])
    if (failure !== undefined) throw toError(failure)
    return result as Awaited<ReturnType<Offered[Name]>>
  }

  /** Ends the assistant. */
  [Symbol.dispose](): void {
    if (this.#child.connected) this.#child.disconnect()
  }
}

/** Makes this process an assistant. It exits when the launcher closes it or dies. */
export function assist(functions: Functions): void {
  process.on('disconnect', () => process.exit(0))
  process.on('message', async ({ name, input }: Call) => {
    const answer: Answer = await Promise.try(() => functions[name]?.(input as never)).then(
      result => ({ result }),
      error => ({ failure: toFailure(error) }),
    )
    process.send?.(answer, () => undefined)
  })
}

/** Returns the child's descriptors from 3 on, so that the paths name the same files there as here. */
function shareDescriptors(paths: readonly string[]): (number | 'ignore')[] {
  const shared = paths
    .filter(path => DESCRIPTOR_PATH.test(path) && existsSync(path))
    .map(path => Number(DESCRIPTOR_PATH.exec(path)?.[1]))
  return Array.from({ length: Math.max(0, ...shared) + 1 }, (_, fd) => (shared.includes(fd) ? fd : 'ignore')).slice(3)
}

function toFailure(error: unknown): Failure {
  if (!(error instanceof WaiterError)) return { message: (error instanceof Error && error.stack) || String(error) }
  const grpcDetails = (error.cause as { details?: unknown } | undefined)?.details
  return { message: error.message, code: error.code, details: error.details, grpcDetails }
}

function toError({ message, code, details = {}, grpcDetails }: Failure): Error {
  if (code === undefined) return new Error(message)
  return new WaiterError(message, {
    code,
    details,
    cause: grpcDetails === undefined ? undefined : { details: grpcDetails },
  })
}
