import { type Logger, type ServiceId, silentLogger } from '@waiter/base'
import type { HistoryHosts } from '@waiter/protocol'
import { DEFAULT_SCALE_LIMITS, DEFAULT_TAKEOVER } from '@waiter/scaling'
import type { CallInstance, Scheduler } from '@waiter/schedulers'
import { createServicesConfig, type ServiceDefinition, type ServiceDescription, summarizeToken } from '@waiter/services'
import { createMemoryStore, storeUnavailable } from '@waiter/store'
import { VirtualClock } from '@waiter/testkit/clock'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import { LEADER_APPLICATIONS } from '../../src/applications.ts'
import { Leader } from '../../src/leader/leader.ts'
import type { LeaderSettings } from '../../src/state/leader-settings.ts'
import { FakeScheduler } from './fake-scheduler.ts'
import { ModelRouter, TOKEN, TOKEN_RECORD } from './model-router.ts'

export const SETTINGS: LeaderSettings = {
  decisionFloorMs: 100,
  decisionIntervalMs: 1_000,
  routerDeadAfterMs: 10_000,
  drainTimeoutMs: 1e12,
  settleMs: 5_000,
  killGraceMsMin: 3_000,
  suspectAfterFailures: 5,
  deploymentError: { minFailedInstances: 2, minHosts: 1 },
  brokenService: { timeoutMins: 30, minHosts: 1 },
  limits: DEFAULT_SCALE_LIMITS,
  succession: { takeover: DEFAULT_TAKEOVER, probationMs: 600_000, holdMs: 60_000 },
}

/** A leader with everything around it under the test's control. */
export class LeaderWorld {
  readonly clock = new VirtualClock()
  readonly scheduler = new FakeScheduler(this.clock.nowMs, this.clock.wallMs, (ms, task) =>
    this.clock.schedule(ms, task),
  )
  readonly store = createMemoryStore({ summarize: summarizeToken })
  readonly routers: ModelRouter[] = []
  /** Set before the start. */
  log: Logger = silentLogger
  /** Answers the leader's own calls to instances. */
  callInstance: CallInstance = async () => ({ kind: 'refused' })
  history: HistoryHosts | undefined
  /** Runs before each fenced write of a leader. It may delay the write, or make it fail. */
  beforeWrite: ((key: string) => unknown) | undefined
  /** The routers whose ended processes a control node can see. */
  readonly seesEnded = new Set<string>()
  /** Gives each leader another scheduler than `scheduler`. */
  openScheduler: (() => Scheduler) | undefined
  leader!: Leader
  #running: Promise<void> = Promise.resolve()
  #term = 0

  /** A leader begins; a former one is not told. */
  async start(settings: Partial<LeaderSettings> = {}): Promise<void> {
    const term = ++this.#term
    this.leader = new Leader({
      applications: LEADER_APPLICATIONS,
      leaderId: 'node-1',
      term,
      scheduler: this.openScheduler?.() ?? this.scheduler,
      callInstance: (call, signal) => this.callInstance(call, signal),
      findEndedProcesses: marks => [
        Promise.reject(new Error('a control node of an earlier release')),
        Promise.resolve(marks.filter(mark => this.seesEnded.has(mark))),
      ],
      store: this.store,
      ownStore: {
        get: key => this.store.get(key),
        list: prefix => this.store.list(prefix),
        compareAndSet: async (key, expected, value) => {
          await this.beforeWrite?.(key)
          if (term !== this.#term) throw storeUnavailable('The term has ended.')
          return await this.store.compareAndSet(key, expected, value)
        },
      },
      history: this.history,
      services: createServicesConfig(),
      settings: { ...SETTINGS, ...settings },
      clock: this.clock,
      log: this.log,
    })
    this.#running = this.leader.run()
    await this.store.compareAndSet(`tokens/${TOKEN}`, 0, JSON.stringify(TOKEN_RECORD))
    await this.clock.settle()
    await this.leader.listed
  }

  async stop(): Promise<void> {
    this.leader.stop()
    this.scheduler.endWatches()
    await this.clock.advance(2_000)
    await this.#running
  }

  /** @param relatedRouterIds with whom it has slots lent or borrowed */
  router(id: string, relatedRouterIds: readonly string[] = []): ModelRouter {
    const router = new ModelRouter(id, this.leader, this.clock.wallMs)
    router.relatedRouterIds = relatedRouterIds
    router.attach()
    this.routers.push(router)
    return router
  }

  /** All messages arrive, all promises settle, until nothing happens any more. Time stands still. */
  async quiesce(): Promise<void> {
    const ROUNDS_MAX = 1_000
    for (let round = 0; round < ROUNDS_MAX; round++) {
      await this.clock.settle()
      let isBusy = false
      for (const router of this.routers) if (router.session !== undefined && router.exchangeAll()) isBusy = true
      if (!isBusy) return
    }
    throw new Error('messages never end')
  }

  /** Time passes in small steps, and messages arrive at once. */
  async pass(ms: number, stepMs: number = Math.max(100, ms / 50)): Promise<void> {
    for (let left = ms; left > 0; left -= stepMs) {
      await this.clock.advance(Math.min(stepMs, left))
      await this.quiesce()
    }
  }

  view(id: ServiceId): ReturnType<Leader['view']>['services'][number] | undefined {
    return this.leader.view(id).services[0]
  }
}

export function service(name: string, changes: ServiceDescription = {}): ServiceDefinition {
  return createExampleDefinition(`waiter-service-${name}`, 'serve', changes)
}
