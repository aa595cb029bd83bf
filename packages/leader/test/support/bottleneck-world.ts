import type { ServiceDefinition } from '@waiter/services'
import type { ModelRouter } from './model-router.ts'
import { World } from './scaling-world.ts'

const STEP_MS = 100
/** The dependency of all instances answers so many requests in each step, the oldest first. */
const ANSWERS_PER_STEP = 10

/** The clients of one router, each of which sends its next request when it has its answer. */
export class Clients {
  readonly router: ModelRouter
  readonly definition: ServiceDefinition
  count: number
  #open = 0
  readonly #work = {
    pending: 0,
    pendingMs: 0,
    answers: 0,
    answerMs: 0,
    answerSquares: 0,
    lagMs: 0,
    left: 0,
    dropped: 0,
  }
  /** When the requests that instances have got their slots. */
  readonly #grantedAtMs: number[] = []

  constructor(router: ModelRouter, definition: ServiceDefinition, count: number) {
    this.router = router
    this.definition = definition
    this.count = count
    router.reportWork(definition, { ...this.#work })
    this.#send()
  }

  /** Answers requests one step after the last call, and reports that. */
  step(nowMs: number): void {
    const { router, definition } = this
    const service = router.services.get(definition.id)!
    const countPending = (): number => [...service.inUse.values()].reduce((sum, count) => sum + count, 0)
    const work = this.#work
    while (this.#grantedAtMs.length < countPending()) this.#grantedAtMs.push(nowMs - STEP_MS)
    work.pendingMs += this.#grantedAtMs.length * STEP_MS
    const answered = this.#grantedAtMs.splice(0, ANSWERS_PER_STEP)
    for (const grantedAtMs of answered) {
      work.answers += 1
      work.answerMs += nowMs - grantedAtMs
      work.answerSquares += (nowMs - grantedAtMs) ** 2
      const [busiest] = [...service.inUse].sort(([, a], [, b]) => b - a)
      router.finish(definition.id, busiest![0])
    }
    this.#open -= answered.length
    this.#send()
    router.reportWork(definition, { ...work, pending: countPending() })
  }

  #send(): void {
    for (; this.#open < this.count; this.#open++) this.router.request(this.definition)
  }
}

/** Services whose answers do not grow with their instances or their slots. */
export class BottleneckWorld extends World {
  clients!: Clients

  /** Lets time pass under load. @returns the fewest instances of that time */
  async load(ms: number): Promise<number> {
    const counts: number[] = []
    for (let left = ms; left > 0; left -= STEP_MS) {
      await this.clock.advance(STEP_MS)
      this.clients.step(this.clock.nowMs())
      await this.quiesce()
      counts.push(this.count(this.clients.definition))
    }
    return Math.min(...counts)
  }

  /** The slots that all routers together have. */
  slots({ id }: ServiceDefinition = this.clients.definition): number {
    const leases = this.routers.flatMap(router => [...(router.services.get(id)?.leases.values() ?? [])])
    return leases.reduce((sum, count) => sum + count, 0)
  }
}
