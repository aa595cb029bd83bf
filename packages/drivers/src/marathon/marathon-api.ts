import type { IncomingMessage } from 'node:http'
import { type Clock, sleep, WaiterError } from '@waiter/base'
import { schedulerError } from '@waiter/schedulers'
import { computeRetryDelayMs, readLines } from '@waiter/schedulers/driver'
import { describeAnswer, type HttpAnswer, type HttpClient, readAnswer } from '../mesos/api/http-client.ts'
import { CLUSTER_LABEL } from './app-spec.ts'
import type { App, Deployment, MarathonEvent, QueueEntry } from './messages.ts'

const ATTEMPTS_MAX = 5
/** The response size limit. Marathon has no paging, and this is enough for about 15,000 apps with their tasks. */
export const ANSWER_BYTES_MAX: number = 128 * 1024 * 1024
/**
 * Marathon's text for its limit `--max_running_deployments`. Waiter matches the text, because the status is 403, as for
 * a missing permission.
 */
const DEPLOYMENT_LIMIT = /Max number \(\d+\) of running deployments/
const EVENT_TYPES = ['status_update_event', 'app_terminated_event', 'api_post_event']

export interface MarathonApiOptions {
  /** The URLs of the Marathon servers. Each one forwards calls to Marathon's leader. */
  readonly urls: readonly string[]
  readonly http: HttpClient
  readonly clock: Clock
  readonly signal: AbortSignal
  /** Called after Marathon has refused a change because too many deployments run. Never rejects. */
  onDeploymentLimit?(): Promise<void>
}

interface Call {
  readonly body?: object
  /** An HTTP status for which the call returns undefined instead of throwing. */
  readonly tolerate?: number
  readonly attempts?: number
}

/**
 * The calls of Marathon's REST API that Waiter uses. Changes are sent with `force=true`, because a Marathon deployment
 * otherwise locks its app for as long as tasks fail or wait for offers.
 */
export class MarathonApi {
  readonly #options: MarathonApiOptions
  /** The index of the URL in use. It advances to the next server after a failure. */
  #server = 0

  constructor(options: MarathonApiOptions) {
    this.#options = options
  }

  async listApps(clusterName: string): Promise<readonly App[]> {
    const label = encodeURIComponent(`${CLUSTER_LABEL}==${clusterName.replace(/[^\w.-]/g, '\\$&')}`)
    const path = `/v2/apps?label=${label}&embed=apps.tasks&embed=apps.lastTaskFailure`
    const apps = (await this.#call<{ apps?: App[] }>('GET', path))?.apps
    if (!Array.isArray(apps)) throw schedulerError('WTR_PLATFORM_UNREACHABLE', 'GET /v2/apps returned no list of apps.')
    return apps
  }

  async readApp(appId: string): Promise<App | undefined> {
    const path = `/v2/apps${appId}?embed=app.tasks&embed=app.lastTaskFailure`
    return (await this.#call<{ app: App }>('GET', path, { tolerate: 404 }))?.app
  }

  /**
   * Creates an app. Does nothing if it exists, or if a deployment is still stopping an earlier app with the same id.
   */
  async createApp(body: object): Promise<void> {
    await this.#call('POST', '/v2/apps', { body, tolerate: 409 })
  }

  /** Changes only the instance count. Changing any other field would restart all tasks. */
  async scaleApp(appId: string, instances: number): Promise<void> {
    await this.#call('PATCH', `/v2/apps${appId}?force=true`, { body: { instances }, tolerate: 404 })
  }

  async deleteApp(appId: string): Promise<void> {
    await this.#call('DELETE', `/v2/apps${appId}?force=true`, { tolerate: 404 })
  }

  /**
   * Kills a task. With `scale`, Marathon also lowers the app's instance count, so the call is not retried: a retry could
   * lower the count twice. Success does not prove that the count fell, because Marathon also accepts an unknown task.
   */
  async killTask(appId: string, taskId: string, { scale }: { scale: boolean }): Promise<void> {
    const path = `/v2/apps${appId}/tasks/${encodeURIComponent(taskId)}?scale=${scale}&force=true`
    await this.#call('DELETE', path, { tolerate: 404, attempts: scale ? 1 : ATTEMPTS_MAX })
  }

  /** Lists the deployments of one app, or all. */
  async listDeployments(appId?: string): Promise<readonly Deployment[]> {
    const all = await this.#call<Deployment[]>('GET', '/v2/deployments')
    return all?.filter(({ affectedApps }) => appId === undefined || affectedApps.includes(appId)) ?? []
  }

  /** Cancels a deployment. The call is forced, because Marathon would otherwise roll the deployment back. */
  async cancelDeployment(id: string): Promise<void> {
    await this.#call('DELETE', `/v2/deployments/${encodeURIComponent(id)}?force=true`, { tolerate: 404 })
  }

  async readQueue(): Promise<readonly QueueEntry[]> {
    return (await this.#call<{ queue: QueueEntry[] }>('GET', '/v2/queue'))?.queue ?? []
  }

  async readFrameworkId(): Promise<string> {
    return (await this.#call<{ frameworkId?: string }>('GET', '/v2/info'))?.frameworkId ?? ''
  }

  /** Resolves when the event stream is open. */
  openEvents(signal: AbortSignal): Promise<AsyncIterable<MarathonEvent>> {
    const path = `/v2/events?${EVENT_TYPES.map(type => `event_type=${type}`).join('&')}`
    const options = { method: 'GET', headers: { accept: 'text/event-stream' }, signal }
    const { http } = this.#options
    return this.#onServer(path, async url => {
      let response = await http.open(url, undefined, options)
      // A standby server redirects this call to the leader. Follow it only with the same scheme, to keep credentials on
      // TLS.
      const leader = response.statusCode === 302 ? new URL(response.headers.location ?? '', url) : undefined
      if (leader?.protocol === url.protocol) {
        response.destroy()
        leader.search = url.search
        response = await http.open(leader, undefined, options)
      }
      if (response.statusCode !== 200) throw new Error(describeAnswer(await readAnswer(response)))
      return readEvents(response)
    })
  }

  async #call<T>(method: string, path: string, call: Call = {}): Promise<T | undefined> {
    const { http, clock, signal } = this.#options
    const { body, tolerate, attempts = ATTEMPTS_MAX } = call
    for (let failures = 1; ; failures++) {
      try {
        return await this.#onServer(path, async url => {
          const answer = await readAnswer(await http.open(url, body, { method, signal }), ANSWER_BYTES_MAX)
          return answer.status === tolerate ? undefined : parseAnswer<T>(`${method} ${url.pathname}`, answer)
        })
      } catch (error) {
        if ((error as WaiterError).code === 'WTR_MARATHON_BUSY') await this.#options.onDeploymentLimit?.()
        if (failures >= attempts || signal.aborted || !(error as WaiterError).retryable) throw error
        await sleep(clock, computeRetryDelayMs(failures), signal)
      }
    }
  }

  async #onServer<T>(path: string, call: (url: URL) => Promise<T>): Promise<T> {
    const { urls } = this.#options
    const server = this.#server
    const url = new URL(String(urls[server]).replace(/\/+$/, '') + path)
    try {
      return await call(url)
    } catch (error) {
      if (error instanceof WaiterError) throw error
      this.#server = (server + 1) % urls.length
      const { message, code } = error as NodeJS.ErrnoException
      throw schedulerError('WTR_PLATFORM_UNREACHABLE', `Marathon at ${url.origin}: ${message || code}`, error)
    }
  }
}

function parseAnswer<T>(call: string, answer: HttpAnswer): T {
  if (answer.status === 403 && DEPLOYMENT_LIMIT.test(answer.text))
    throw schedulerError(
      'WTR_MARATHON_BUSY',
      `Marathon is at its limit of running deployments (--max_running_deployments), so ${call} must wait.`,
    )
  if ([400, 403, 422].includes(answer.status))
    throw schedulerError('WTR_MARATHON_REFUSED', `Marathon refused ${call} with ${describeAnswer(answer)}`)
  if (answer.status >= 300) throw new Error(describeAnswer(answer))
  return parseJson<T>(answer.text || '{}')
}

/** Parses JSON and hides the syntax error, whose message quotes the text and could leak secrets. */
function parseJson<T>(text: string): T {
  try {
    return JSON.parse(text) as T
  } catch {
    throw new Error('the answer is not JSON')
  }
}

/** Parses Marathon's server-sent events. Each event is on one `data` line. */
async function* readEvents(response: IncomingMessage): AsyncGenerator<MarathonEvent> {
  for await (const line of readLines(response)) {
    const event = line.startsWith('data:') ? parseJson<MarathonEvent>(line.slice('data:'.length)) : undefined
    if (event !== undefined && EVENT_TYPES.includes(event.eventType)) yield event
  }
}
