import { type LeaderStore, silentLogger } from '@waiter/base'
import { computeInstanceEnvironment } from '@waiter/services'
import type { SchedulerUnderTest } from '@waiter/testkit/scheduler-contract'
import { MesosScheduler, type MesosSchedulerOptions } from '../../src/mesos/mesos-scheduler.ts'

export const FENCE = { term: 5 }
export const FRAMEWORK = { name: 'waiter', roles: ['*'], failoverTimeoutSecs: 3_600 }
export const TASK_SETTINGS: MesosSchedulerOptions['taskSettings'] = {
  containerizer: 'mesos',
  environmentFor: (definition, ports) =>
    computeInstanceEnvironment({ definition, ports, clusterName: 'waiter', password: 'secret', home: undefined }),
}

/** A store in memory. */
export class TestStore implements LeaderStore {
  readonly entries = new Map<string, { key: string; value: string; version: number }>()
  /** Runs after a write has taken effect. If it throws, the writer gets the error. */
  onWrite: (key: string) => void = () => undefined
  #version = 0

  async get(key: string) {
    return this.entries.get(key)
  }

  async *list(prefix: string) {
    yield* [...this.entries.values()].filter(({ key }) => key.startsWith(prefix))
  }

  async compareAndSet(key: string, expected: number, value: string | undefined) {
    const current = this.entries.get(key)
    if ((current?.version ?? 0) !== expected) return { kind: 'conflict', current } as const
    const version = ++this.#version
    if (value === undefined) this.entries.delete(key)
    else this.entries.set(key, { key, value, version })
    this.onWrite(key)
    return { kind: 'written', version } as const
  }
}

export type Choices = Partial<MesosSchedulerOptions> & Pick<MesosSchedulerOptions, 'masters' | 'store'>

/** The scheduler of one leader. `stop` ends it as a crash would. */
export function openScheduler(choices: Choices): { scheduler: MesosScheduler; stop(): void } {
  const end = new AbortController()
  const scheduler = new MesosScheduler({
    ...FENCE,
    platform: 'mesos',
    group: 'group',
    framework: FRAMEWORK,
    taskSettings: TASK_SETTINGS,
    signal: end.signal,
    log: silentLogger,
    passwordFor: () => 'secret',
    ...choices,
  })
  return { scheduler, stop: () => end.abort() }
}

export function openForContract(choices: Omit<Choices, 'store'>, cleanUp: () => PromiseLike<void>): SchedulerUnderTest {
  const store = new TestStore()
  let leader = openScheduler({ ...choices, store })
  return {
    scheduler: leader.scheduler,
    reopen: async () => {
      leader.stop()
      leader = openScheduler({ ...choices, store })
      return leader.scheduler
    },
    close: async () => {
      leader.stop()
      await cleanUp()
    },
  }
}
