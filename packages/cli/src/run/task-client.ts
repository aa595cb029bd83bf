import { setTimeout as pause } from 'node:timers/promises'
import { TASK_KEY_HEADER } from '@waiter/applications'
import { WaiterError } from '@waiter/base'
import type { TaskEnd, TaskInput, TaskOutput, TaskState, TerminalSize } from '@waiter/services'
import { ERRORS } from '../errors.ts'
import type { ApiRequest } from '../http/messages.ts'
import type { WaiterApi } from '../http/waiter-api.ts'

const WAIT_MS = 15_000
const ANSWER_MS_MAX = 30_000
/** How a call is repeated during an outage. The host stops the task after the same time. */
const RETRY = { everyMs: 500, forMs: 60_000 }
const PASSING_STATUSES = [429, 502, 503, 504]

export interface TaskPage {
  readonly state: TaskState['kind']
  readonly waiting: string | null
  readonly pod?: string
  readonly output: readonly TaskOutput[]
  readonly next: number
  readonly skipped?: number
  readonly end: (Pick<TaskEnd, 'cause' | 'message'> & { readonly 'exit-code': number }) | null
}

interface Input {
  readonly stdin?: { readonly at: number; readonly base64: string; readonly last: boolean }
  readonly signal?: TaskInput['signal']
  readonly size?: TerminalSize
}

/** The calls about one task. They outlast a change of leader and the restart of a router. */
export class TaskClient {
  /** For the command of an object, this begins with the task's key and an `@`. */
  readonly id: string
  /** The id without the key and the place. */
  readonly shortId: string
  readonly #headers: Readonly<Record<string, string>>
  readonly #api: WaiterApi
  readonly #path: string
  readonly #ended = new AbortController()

  constructor(api: WaiterApi, id: string) {
    const [, key, name = id] = /^([0-9a-f]{64})@(.+)$/.exec(id) ?? []
    this.id = id
    this.shortId = name.split('.')[0]!
    this.#headers = headersOf(key)
    this.#api = api
    this.#path = `/tasks/${encodeURIComponent(name)}`
  }

  static async open(api: WaiterApi, body: object, key?: string): Promise<TaskClient> {
    const request = { method: 'POST', path: '/tasks', headers: headersOf(key), body: JSON.stringify(body) } as const
    const answer = await api.call(request)
    const { id } = answer as { id: string }
    return new TaskClient(api, key === undefined ? id : `${key}@${id}`)
  }

  get ended(): AbortSignal {
    return this.#ended.signal
  }

  /** Repeats no more calls. */
  close(): void {
    this.#ended.abort()
  }

  /** `waiting` says why the task waits, and is null if it has started */
  start(body: object): Promise<{ readonly waiting: string | null; readonly warnings?: readonly string[] }> {
    return this.#repeat({ method: 'PUT', path: this.#path, body: JSON.stringify(body) })
  }

  read(from: number, waitMs: number = WAIT_MS): Promise<TaskPage> {
    return this.#repeat({ method: 'GET', path: `${this.#path}?from=${from}&wait-ms=${waitMs}` })
  }

  /** @returns how many bytes of input the task has */
  async send(input: Input): Promise<number> {
    const request = { method: 'POST', path: `${this.#path}/input`, body: JSON.stringify(input) } as const
    return (await this.#repeat<{ taken: number }>(request)).taken
  }

  async #repeat<Answer>(request: ApiRequest): Promise<Answer> {
    for (let untilMs: number | undefined; ; await pause(RETRY.everyMs, undefined, { signal: this.ended })) {
      try {
        return (await this.#api.call({ ...request, headers: this.#headers, readTimeoutMs: ANSWER_MS_MAX })) as Answer
      } catch (error) {
        untilMs ??= performance.now() + RETRY.forMs
        if (!isPassing(error) || performance.now() > untilMs) throw error
      }
    }
  }
}

/** The key travels in a header, because proxies log paths. */
function headersOf(key: string | undefined): Readonly<Record<string, string>> {
  return key === undefined ? {} : { [TASK_KEY_HEADER]: key }
}

function isPassing(error: unknown): boolean {
  return error instanceof WaiterError && (error.code === ERRORS.unreachable || PASSING_STATUSES.includes(error.status))
}
