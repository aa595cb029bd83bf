import type { LogEntry, LogPiece, LogRange } from '@waiter/schedulers'
import type { InstanceFacts } from '@waiter/schedulers/driver'
import type { HttpClient } from '../mesos/api/http-client.ts'
import { fillAgentUrl, type Sandbox, SandboxFiles } from '../mesos/sandbox-files.ts'
import type { MarathonApi } from './marathon-api.ts'
import { TASK_ID_FIELD } from './marathon-app.ts'

/** Marathon has no API for logs, so they come from the Mesos agent of each task. */
export class TaskLogs {
  readonly #api: MarathonApi
  readonly #files: SandboxFiles
  readonly #agentUrl: string

  /** @param agentUrl has `{host}` in place of the agent's host name */
  constructor(api: MarathonApi, agents: HttpClient, agentUrl: string) {
    this.#api = api
    this.#files = new SandboxFiles(agents)
    this.#agentUrl = agentUrl
  }

  async list(instance: InstanceFacts, path: string): Promise<readonly LogEntry[]> {
    return await this.#files.list(await this.#locate(instance), path)
  }

  async read(instance: InstanceFacts, path: string, range: LogRange): Promise<LogPiece> {
    return await this.#files.read(await this.#locate(instance), path, range)
  }

  /** Returns the last lines of stderr, or an empty string if Marathon or the agent does not respond. */
  readStderrTail(instance: InstanceFacts): Promise<string> {
    return this.#locate(instance).then(
      sandbox => this.#files.readStderrTail(sandbox),
      () => '',
    )
  }

  async #locate({ host, extra }: InstanceFacts): Promise<Sandbox> {
    return {
      agentUrl: fillAgentUrl(this.#agentUrl, host),
      frameworkId: await this.#api.readFrameworkId(),
      taskId: String(extra[TASK_ID_FIELD]),
    }
  }
}
