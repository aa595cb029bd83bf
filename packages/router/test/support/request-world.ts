import { createPrng, silentLogger } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import type { InstanceLease, RouteOrders, ServiceSummary } from '@waiter/protocol'
import { type Outcome, renderHeader } from '@waiter/proxy'
import type { Descriptor } from '@waiter/services'
import { DEFAULT_EJECTION, type StatusCheck } from '@waiter/slots'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import type { RequestError } from '../../../auth/src/request-error.ts'
import { createSealedBox } from '../../../auth/src/sealed-box.ts'
import type { StatusQuestion } from '../../src/async/ask-status.ts'
import { AsyncRequests } from '../../src/async/async-requests.ts'
import { AsyncTickets, TICKET_CHARS_MAX } from '../../src/async/async-tickets.ts'
import { ProxiedRequest } from '../../src/request/proxied-request.ts'
import type { ProxiedRequestParts, RequestEnvironment } from '../../src/request/request-environment.ts'
import { TracedRequest } from '../../src/request/traced-request.ts'
import type { Tracer } from '../../src/request/tracer.ts'
import { ReferenceRecorder } from '../../src/services/reference-recorder.ts'
import type { ServiceRuntime } from '../../src/services/service-runtime.ts'
import { ServiceTable } from '../../src/services/service-table.ts'
import { FakeExchange, headOf } from './fake-exchange.ts'

const TOKEN_TIMEOUTS = { queueTimeoutMs: 300_000, socketTimeoutMs: 900_000, streamingTimeoutMs: 20_000 }
export const ID = 'waiter-service-hello'
const summary: ServiceSummary = {
  status: 'Running',
  healthy: 1,
  unhealthy: 0,
  requested: 1,
  scalingState: 'stable',
  problem: null,
  sourceTokens: [],
  isOnTheFly: false,
  isStale: false,
  startTrouble: null,
  successions: [],
  outstanding: 0,
  total: 0,
  lastRequestMs: 0,
}

/** A service of one router, with requests, instances and time in the test's hands. */
export class World {
  nowMs = 1_000
  /** What waits for its time, by callback. */
  readonly timers = new Map<() => void, number>()
  /** Unless a test sets a pacer, a queued request is forwarded as soon as it has a slot. */
  backlog: RequestEnvironment['backlog'] = { add: (_service, forward) => forward(), isPostponing: () => false }
  readonly needs: string[] = []
  readonly metadata: Record<string, unknown> = {}
  onRequeued: (request: ProxiedRequest) => void = () => undefined
  onNeeded: RequestEnvironment['needService'] = () => undefined
  /** How often the leader was told that there is something new. */
  loadNotes = 0
  readonly errors: { request: ProxiedRequest; error: RequestError }[] = []
  readonly table = new ServiceTable({
    ejection: DEFAULT_EJECTION,
    random: createPrng(1),
    clock: { ...systemClock, nowMs: () => this.nowMs },
    onInstanceRetired: () => undefined,
    references: new ReferenceRecorder(),
  })
  readonly runtime: ServiceRuntime
  /** What instances say of their work, by target; otherwise they work on. */
  readonly statusByTarget = new Map<string, StatusCheck>()
  readonly statusQuestions: StatusQuestion[] = []
  readonly asyncRequests = new AsyncRequests({
    routerId: 'router-1',
    tickets: new AsyncTickets(
      createSealedBox({ secrets: ['s'], clusterName: 'c', purpose: 'async request', charsMax: TICKET_CHARS_MAX }),
    ),
    clock: {
      ...systemClock,
      nowMs: () => this.nowMs,
      wallMs: () => this.nowMs,
      schedule: (delayMs, callback) => this.#schedule(delayMs, callback),
    },
    askStatus: async question => {
      this.statusQuestions.push(question)
      return this.statusByTarget.get(question.target) ?? { kind: 'answered', status: 200, location: 'none' }
    },
    nextId: () => `r-${++this.#asyncCount}`,
    log: silentLogger,
  })
  #asyncCount = 0
  readonly #environment: RequestEnvironment
  readonly #descriptor: Descriptor

  constructor(changes: Parameters<typeof createExampleDefinition>[2] = {}) {
    const definition = createExampleDefinition(ID, 'serve', changes)
    this.runtime = this.table.open(definition)
    this.#descriptor = {
      effective: definition.effective,
      definition,
      serviceId: ID,
      isAuthenticationDisabled: false,
      isPreauthorized: true,
      discovery: { names: ['hello'], metadata: this.metadata },
      tokens: [{ token: 'hello', version: 'E-1' }],
      reference: [{ token: 'hello', version: 'E-1' }],
    } as unknown as Descriptor
    this.table.connect({
      noteLoadChange: () => void this.loadNotes++,
      followService: () => undefined,
      noteReducedUse: () => undefined,
      needService: ({ id }) => void this.needs.push(id),
    })
    this.#environment = {
      nowMs: () => this.nowMs,
      renderHeader,
      connectTimeoutMs: 5_000,
      accessLog: undefined,
      apiUrlOf: () => 'http://localhost',
      schedule: (delayMs, callback) => this.#schedule(delayMs, callback),
      asyncRequests: this.asyncRequests,
      addressChecks: { prepare: () => undefined, reachOf: () => 'none', noteAnswer: () => undefined },
      addressedStreams: { add: () => undefined, delete: () => undefined },
      calls: { note: () => undefined },
      clientOf: ({ exchange }) => ({
        id: exchange.head.get('x-client') ?? exchange.remoteAddress,
        isProxy: exchange.head.has('x-forwarded-for'),
      }),
      responseLinesOf: () => 'via: 1.1 router-1\r\n',
      requestLinesOf: () => 'authorization: Basic x\r\n',
      backlog: {
        add: (service, forward) => this.backlog.add(service, forward),
        isPostponing: service => this.backlog.isPostponing(service),
      },
      needService: request => {
        this.table.need(request.parts.runtime, request.parts.descriptor.tokens)
        this.onNeeded(request)
      },
      onRequeued: request => this.onRequeued(request),
      mayHaveAsset: () => false,
      seekAsset: () => undefined,
      answerError: (request, error) => {
        this.errors.push({ request, error })
        request.parts.exchange.respond({ status: error.status, headers: [] })
      },
    }
  }

  #schedule(delayMs: number, callback: () => void): () => void {
    this.timers.set(callback, delayMs)
    return () => this.timers.delete(callback)
  }

  /** The only timer fires, at its time; what it started is over when this resolves. */
  async fire(): Promise<void> {
    const [[callback, delayMs] = [undefined, 0], ...more] = [...this.timers]
    if (callback === undefined || more.length > 0) throw new Error(`${more.length} more timers than one, or none`)
    this.timers.delete(callback)
    this.nowMs += delayMs
    callback()
    await new Promise<void>(resolve => setImmediate(resolve))
  }

  /** Answers that are held back for news of their instance go out. */
  settle(): void {
    for (const [callback] of this.timers) {
      this.timers.delete(callback)
      callback()
    }
  }

  /** The leader assigns instances `a`, `b` …, each with so many slots. */
  assign(
    slots: Readonly<Record<string, number>>,
    changes: Partial<ServiceSummary> = {},
    routeOrders?: RouteOrders,
  ): void {
    const leases = Object.entries(slots).map(
      ([name, count], index): InstanceLease => ({
        instanceId: `${ID}.${name}`,
        host: '127.0.0.1',
        port: 10_000 + index,
        extraPorts: [],
        slots: count,
        startedAtMs: index,
        expired: false,
        logDirectory: '/data/日本',
      }),
    )
    this.table.applyAssignment({
      isFull: false,
      upserts: [{ definition: this.runtime.definition, leases, summary: { ...summary, ...changes }, routeOrders }],
      removals: [],
    })
  }

  request(
    options: {
      isDebug?: boolean
      queueTimeoutMs?: number
      totalTimeoutMs?: number
      allowedSilenceMs?: number
      grpcTimeoutMs?: number
      path?: string
      client?: string
      headers?: Readonly<Record<string, string>>
      session?: ProxiedRequestParts['session']
      tracer?: Tracer
      shortage?: FakeExchange['shortage']
    } = {},
  ): FakeExchange {
    const head = headOf({
      path: options.path ?? '/',
      headers: { host: 'app.example.com', ...options.headers, ...(options.client && { 'x-client': options.client }) },
    })
    const fake = new FakeExchange({ head, arrivedAtMs: this.nowMs })
    fake.shortage = options.shortage
    const parts: ProxiedRequestParts = {
      exchange: fake.exchange,
      runtime: this.runtime,
      descriptor: { ...this.#descriptor, timeouts: TOKEN_TIMEOUTS },
      timeouts: {
        queueTimeoutMs: options.queueTimeoutMs ?? 300_000,
        socketTimeoutMs: 900_000,
        streamingTimeoutMs: 20_000,
        allowedSilenceMs: options.allowedSilenceMs ?? 0,
        totalTimeoutMs: options.totalTimeoutMs ?? Number.POSITIVE_INFINITY,
        grpcTimeoutMs: options.grpcTimeoutMs ?? Number.POSITIVE_INFINITY,
        asyncRequestTimeoutMs: 60_000,
        asyncCheckIntervalMs: 3_000,
        warnings: [],
      },
      logPart: undefined,
      cid: 'cid-1',
      debugHeaders: options.isDebug ? [] : undefined,
      identity: { principal: 'alice@X', user: 'alice', method: 'cookie', requestLines: '' },
      authorization: { mode: 'waiter', clientLines: '' },
      answerHeaders: [],
      session: options.session,
    }
    const { tracer } = options
    const request = tracer
      ? new TracedRequest(parts, this.#environment, tracer)
      : new ProxiedRequest(parts, this.#environment)
    request.start()
    return fake
  }

  /** Time passes; the runtime's timer is made to look. */
  pass(ms: number): void {
    this.nowMs += ms
    this.runtime.machine.expire(this.nowMs)
  }

  get counts(): ServiceRuntime['counts'] {
    return this.runtime.counts
  }
}

export const completed = (status: number): Outcome => ({ kind: 'completed', status, requestBytes: 1, responseBytes: 1 })
export const notSent = (reason: 'refused' | 'stale' | 'unprocessed' = 'refused'): Outcome => ({
  kind: 'not-sent',
  reason,
  code: 'ECONNREFUSED',
})
export const unanswered = (retryable: boolean): Outcome => ({
  kind: 'failed-before-response',
  reason: 'reset',
  detail: 'ECONNRESET',
  retryable,
})

export function world(
  t: { teardown(callback: () => void): void },
  changes: Parameters<typeof createExampleDefinition>[2] = {},
): World {
  const made = new World(changes)
  t.teardown(() => made.table.dispose())
  return made
}
