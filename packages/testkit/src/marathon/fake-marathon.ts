import type { IncomingMessage, ServerResponse } from 'node:http'
import { json } from 'node:stream/consumers'
import { createPrng, type Prng } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import { FakeAgent, type FakeAgentOptions } from '../mesos/agent/fake-agent.ts'
import { authenticate, type Endpoint, listen } from '../mesos/http.ts'
import type { TaskChange } from '../mesos/messages.ts'
import { TimerGroup } from '../mesos/timer-group.ts'
import { type ClaimedPorts, claimPorts } from '../waiter/claim-ports.ts'
import { refuse } from './app-definition.ts'
import type { FakeAppContext } from './fake-app.ts'
import { RestApi } from './rest-api.ts'

export interface FakeMarathonOptions extends FakeAgentOptions {
  readonly seed?: number
}

/**
 * `refuse`: the call gets 503 and has no effect. `cut`: it takes effect, and the connection breaks before the response.
 */
export type MarathonFault = 'refuse' | 'cut'

/**
 * Two Marathon servers in this process, with one Mesos agent that runs tasks as real processes. The second server is
 * the leader.
 */
export class FakeMarathon implements AsyncDisposable {
  readonly agent: FakeAgent
  readonly api: RestApi
  /** The probabilities of seeded faults. */
  readonly rates = { failedCall: 0, lostEvent: 0, brokenStream: 0 }
  readonly flags: FakeAppContext['flags'] = { maxRunningDeployments: 100, envVarsPrefix: '' }
  /** A hook that can inject a fault into a call. `call` has the form `GET /v2/apps`. */
  beforeCall: (call: string) => MarathonFault | undefined = () => undefined
  /** A hook that runs after each call has taken effect and before its response is sent. */
  afterCall: (call: string) => void = () => undefined
  readonly #options: FakeMarathonOptions
  readonly #prng: Prng
  readonly #clock: TimerGroup
  readonly #claim: ClaimedPorts
  readonly #servers: Endpoint[] = []
  /** The open event streams, each with the event types that it subscribes to. */
  readonly #streams = new Map<ServerResponse, readonly string[]>()
  #leader = 1

  private constructor(options: FakeMarathonOptions, agent: FakeAgent, claim: ClaimedPorts) {
    this.agent = agent
    this.#options = options
    this.#claim = claim
    this.#prng = createPrng(options.seed ?? 1)
    this.#clock = new TimerGroup(options.clock ?? systemClock)
    const ports = Array.from({ length: claim.last - claim.first + 1 }, (_, index) => claim.first + index)
    this.api = new RestApi({
      agent,
      ports,
      flags: this.flags,
      clock: this.#clock,
      publish: (type, fields) => this.#publish(type, fields),
    })
    agent.onUpdate = status =>
      queueMicrotask(() => {
        this.reportTask(status.task_id.value, status)
        agent.acknowledge(status.task_id.value, status.uuid ?? '')
      })
  }

  static async start(options: FakeMarathonOptions = {}): Promise<FakeMarathon> {
    const marathon = new FakeMarathon(options, await FakeAgent.start(options), await claimPorts())
    for (const index of [0, 1])
      marathon.#servers.push(await listen((request, response) => marathon.#answer(index, request, response)))
    return marathon
  }

  /** The `scheduler-config.marathon` settings that point to this fake. */
  get settings(): { urls: string[]; 'agent-url': string } & Record<
    'credentials' | 'agent-credentials',
    FakeAgentOptions['credentials']
  > {
    const { credentials } = this.#options
    const agentUrl = `http://{host}:${this.agent.endpoint.port}`
    return {
      urls: this.#servers.map(({ url }) => url),
      credentials,
      'agent-url': agentUrl,
      'agent-credentials': credentials,
    }
  }

  /** Returns the ids of the tasks that are actually running on the agent. */
  running(): string[] {
    return this.agent.running().map(({ info }) => info.task_id.value)
  }

  /** Takes both servers down, or brings them back. The tasks keep running. */
  setDown(isDown: boolean): void {
    for (const server of this.#servers) server.setDown(isDown)
  }

  /** Takes the leader down, and makes the other server the leader. */
  failOver(): void {
    this.#leader = 1 - this.#leader
    for (const [index, server] of this.#servers.entries()) server.setDown(index !== this.#leader)
  }

  /** Delivers a status update from Mesos, such as TASK_UNREACHABLE. */
  reportTask(taskId: string, change: TaskChange): void {
    for (const app of this.api.apps) app.update(taskId, change)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#clock.close()
    for (const server of this.#servers) server.close()
    await this.agent[Symbol.asyncDispose]()
    this.#claim.release()
  }

  async #answer(server: number, request: IncomingMessage, response: ServerResponse): Promise<void> {
    authenticate(request, this.#options.credentials)
    const { method = '', url = '' } = request
    const call = `${method} ${url.split('?')[0]}`
    const body = await json(request).catch(() => ({}))
    const fault = this.beforeCall(call) ?? this.#drawFault()
    if (fault === 'refuse') throw refuse(503, 'Could not determine the current leader')
    if (fault === 'cut') request.socket.destroy()
    if (call === 'GET /v2/events') {
      this.#openStream(server, request, response)
      return
    }
    let result: object
    try {
      result = this.api.call(method, url, body as object)
    } finally {
      this.afterCall(call)
    }
    response
      .writeHead(method === 'POST' ? 201 : 200, { 'content-type': 'application/json' })
      .end(JSON.stringify(result))
  }

  #drawFault(): MarathonFault | undefined {
    if (this.#prng.next() >= this.rates.failedCall) return undefined
    return this.#prng.next() < 0.5 ? 'refuse' : 'cut'
  }

  /** Opens the event stream. A standby server proxies other calls to the leader, but redirects this one. */
  #openStream(server: number, { headers, url = '' }: IncomingMessage, response: ServerResponse): void {
    if (headers.accept !== 'text/event-stream') throw refuse(405, 'HTTP method GET is not supported by this URL')
    if (server !== this.#leader) {
      response.writeHead(302, { location: `${this.#servers[this.#leader]?.url}/v2/events` }).end()
      return
    }
    this.#streams.set(response, new URLSearchParams(url.split('?')[1]).getAll('event_type'))
    response.once('close', () => this.#streams.delete(response))
    response.writeHead(200, { 'content-type': 'text/event-stream' }).write('\r\n')
  }

  #publish(eventType: string, fields: object): void {
    for (const [stream, types] of this.#streams) {
      if ((types.length > 0 && !types.includes(eventType)) || this.#prng.next() < this.rates.lostEvent) continue
      if (this.#prng.next() < this.rates.brokenStream) stream.destroy()
      else stream.write(`event: ${eventType}\r\ndata: ${JSON.stringify({ ...fields, eventType })}\r\n\r\n`)
    }
  }
}
