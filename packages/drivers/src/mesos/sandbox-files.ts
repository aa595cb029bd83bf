import { constants } from 'node:fs'
import { isIPv6 } from 'node:net'
import { posix } from 'node:path'
import { type Clock, excerptOutput } from '@waiter/base'
import { type LogEntry, type LogPiece, type LogRange, schedulerError } from '@waiter/schedulers'
import { type Ending, LOG_PIECE_BYTES_MAX, waitAtMost } from '@waiter/schedulers/driver'
import { describeAnswer, type HttpClient } from './api/http-client.ts'
import { removeMesosLines } from './mesos-lines.ts'
import { hideSignatures, SIGNED_URL_BYTES } from './tasks/fetch-release.ts'

export const ENTRIES_MAX = 1_000
const TAIL_LIMITS = { linesMax: 100, bytesMax: 4_096 }
/** How much output is searched for the error. */
const SEARCHED_BYTES_MAX = 32 * 1024
/** The report of a failed instance waits at most this long for its output. */
const TAIL_MS_MAX = 5_000
/**
 * How long to wait for the stderr of an instance that served requests. It is short, because routers keep using the
 * instance until its end is reported.
 */
const SERVING_TAIL_MS_MAX = 250

/** The working directory of a task on its agent. */
export interface Sandbox {
  readonly agentUrl: string
  /** The agent's URL for plain HTTP. It is set if `agentUrl` only assumes that the agent uses TLS as its masters do. */
  readonly plainUrl?: string | undefined
  readonly frameworkId: string
  readonly taskId: string
}

interface FilesAnswer {
  readonly list_files?: { readonly file_infos?: readonly { path: string; size?: number; mode?: number }[] }
  readonly read_file?: { readonly size: number; readonly data: string }
}

/** Reads sandboxes through the operator API of the agents. Unlike `/files/read`, it keeps binary data intact. */
export class SandboxFiles {
  readonly #http: HttpClient

  constructor(http: HttpClient) {
    this.#http = http
  }

  async list(sandbox: Sandbox, path: string): Promise<readonly LogEntry[]> {
    const call = { type: 'LIST_FILES', list_files: { path: locate(sandbox, path) } }
    const files = (await this.#ask(sandbox, path, call)).list_files?.file_infos ?? []
    return files.slice(0, ENTRIES_MAX).map(({ path: location, mode = 0, size = 0 }) => {
      const name = posix.basename(location)
      const entry = { name, path: posix.join(path, name) }
      const isDirectory = (mode & constants.S_IFMT) === constants.S_IFDIR
      return isDirectory ? { ...entry, type: 'directory' } : { ...entry, type: 'file', size }
    })
  }

  /** Reads a piece of a file. In stderr, it hides the signature of a release's download. */
  async read(sandbox: Sandbox, path: string, range: LogRange, signal?: AbortSignal): Promise<LogPiece> {
    const length = Math.min(range.length, LOG_PIECE_BYTES_MAX)
    if (posix.basename(path) !== 'stderr') return await this.#read(sandbox, path, { ...range, length }, signal)
    const before = Math.min(range.offset, SIGNED_URL_BYTES)
    const wider = { offset: range.offset - before, length: before + length + SIGNED_URL_BYTES }
    const { content, size } = await this.#read(sandbox, path, wider, signal)
    const hidden = Buffer.from(hideSignatures(Buffer.from(content).toString('latin1')), 'latin1')
    return { content: hidden.subarray(before, before + length), size }
  }

  async #read(sandbox: Sandbox, path: string, range: LogRange, signal?: AbortSignal): Promise<LogPiece> {
    const end = range.offset + range.length
    const pieces: Buffer[] = []
    // Read in a loop, because an agent returns at most 16 memory pages of data per call.
    for (let { offset } = range; ;) {
      const call = { type: 'READ_FILE', read_file: { path: locate(sandbox, path), offset, length: end - offset } }
      const { size = 0, data = '' } = (await this.#ask(sandbox, path, call, signal)).read_file ?? {}
      const piece = Buffer.from(data, 'base64')
      pieces.push(piece)
      offset += piece.length
      if (piece.length === 0 || offset >= Math.min(end, size)) return { content: Buffer.concat(pieces), size }
    }
  }

  /** The last lines that the task wrote to stderr. Empty if the agent does not provide them. */
  async readStderrTail(sandbox: Sandbox): Promise<string> {
    const signal = AbortSignal.timeout(TAIL_MS_MAX)
    const readFrom = (offset: number) => this.read(sandbox, 'stderr', { offset, length: SEARCHED_BYTES_MAX }, signal)
    try {
      const start = await readFrom(0)
      const { content } = start.size > SEARCHED_BYTES_MAX ? await readFrom(start.size - SEARCHED_BYTES_MAX) : start
      return excerptOutput(removeMesosLines(Buffer.from(content).toString()), TAIL_LIMITS)
    } catch {
      return ''
    }
  }

  async #ask(sandbox: Sandbox, path: string, call: object, signal?: AbortSignal): Promise<FilesAnswer> {
    const { agentUrl, plainUrl, taskId } = sandbox
    const post = (url: string) => this.#http.post(new URL('/api/v1', url), call, { signal })
    try {
      const answer = await post(agentUrl).catch(error => {
        if (plainUrl === undefined) throw error
        const advice = new Error(`${error.message.trim()}. If the agents speak plain HTTP, set mesos.agent-url`)
        // Only the operator may decide to send a password in clear text.
        return this.#http.hasCredentials ? Promise.reject(advice) : post(plainUrl).catch(() => Promise.reject(error))
      })
      if (answer.status === 200) return JSON.parse(answer.text)
      if (answer.status !== 400 && answer.status !== 404) throw new Error(describeAnswer(answer))
    } catch (cause) {
      const message = `Cannot read files from the Mesos agent ${agentUrl}: ${(cause as Error).message}.`
      throw schedulerError('WTR_HOST_UNREACHABLE', message, cause)
    }
    throw schedulerError('WTR_BAD_PATH', `The sandbox of ${taskId} has no file ${JSON.stringify(path)}.`)
  }
}

/** Replaces `{host}` in the URL of agents. */
export function fillAgentUrl(template: string, host: string): string {
  return template.replace('{host}', () => (isIPv6(host) ? `[${host}]` : host))
}

/** Returns the stderr for the report of a task's end. Every failure has it, whether or not there is an exit code. */
export async function readTailOfEnd(
  { state }: Ending,
  wasHealthy: boolean,
  clock: Clock,
  readTail: () => Promise<string>,
): Promise<string> {
  if (state !== 'failed') return ''
  const tail = readTail()
  if (!wasHealthy) return await tail
  return await Promise.race([tail, waitAtMost(clock, SERVING_TAIL_MS_MAX, tail).then(() => '')])
}

/**
 * Returns the virtual path under which an agent serves a sandbox file. A command executor has the same id as its task.
 */
function locate({ frameworkId, taskId }: Sandbox, path: string): string {
  if (path.startsWith('/') || path.includes('\0') || path.split('/').includes('..'))
    throw schedulerError(
      'WTR_BAD_PATH',
      `${JSON.stringify(path)} is outside the sandbox. Use a relative path without "..".`,
    )
  return posix.join('/frameworks', frameworkId, 'executors', taskId, 'runs/latest', path)
}
