/** The rules E1 to E3 of README.md: how an old version ends. Each seed checks one, with a token of its own. */
import { Violation } from '@waiter/testkit/simulation'
import { COMMON, type Keys } from './mix.ts'
import { type Action, Operator } from './operator.ts'
import { replaceLeader } from './sick-checks.ts'
import type { SimInstance } from './sim-instance.ts'
import type { TokenWorld } from './token-world.ts'

const ENDING_TOKEN = 'ending'
const GAP_MS = 500
/** A version takes over within this time, even if another instance must end first. */
const CHANGE_MS_MAX = 30_000
/** The job is longer than a drain may be with this queue time-out. */
const JOB_MS = 45_000
const QUEUE_TIMEOUT_MS = 60_000
/** A request waits this long at most during a job. That allows for an election, and the first seconds of the leader. */
const WAIT_MS_MAX = 12_000
const STOP_MS_MAX = 15_000

const CHECKS = { 'job serves': requireJobServes, 'no pile': requireNoPile, 'rollback ends': requireRollbackEnds }

export async function requireGoodEnding(world: TokenWorld): Promise<void> {
  const names = Object.keys(CHECKS) as (keyof typeof CHECKS)[]
  const name = world.mutant === undefined ? world.pick(names) : names.find(one => one === world.mutant?.shownBy)
  if (name === undefined || world.mix.settings.capacity !== undefined) return
  // The step before may still replace the leader.
  await world.time.runUntil(world.time.nowMs + STOP_MS_MAX)
  world.note(`${ENDING_TOKEN} checks "${name}"`)
  await CHECKS[name](new Site(world, name), world)
}

/** E1 */
async function requireJobServes(site: Site, world: TokenWorld): Promise<void> {
  const { time } = world
  const isCall = world.mutant !== undefined || world.happens(500)
  const job = isCall ? { schedule: [{ cron: '* * * * *', call: '/job' }] } : { 'busy-check': '/busy' }
  const old = await site.begin({ 'single-instance': true, 'queue-timeout-ms': QUEUE_TIMEOUT_MS, ...job })
  if (isCall) {
    old.callMs = JOB_MS
    const sinceMs = time.nowMs
    await site.passUntil(() => world.checks.hadCall(ENDING_TOKEN, sinceMs + 1), 3 * 60_000, 'no call arrives')
  } else old.beginJob(JOB_MS)
  const endMs = time.nowMs + JOB_MS - GAP_MS
  await time.runUntil(time.nowMs + GAP_MS)
  const action = world.happens(700) ? 'good' : 'restart'
  site.perform(action)
  const losesLeader = world.happens(300)
  if (losesLeader) time.after(2_000 + world.random.below(JOB_MS / 2), () => replaceLeader(world))
  await site.passUntil(() => time.nowMs >= endMs || !old.isActive || site.longestWaitMs > WAIT_MS_MAX, JOB_MS, '')
  if (!old.isActive) site.fail(`${old} was stopped during its job`)
  if (time.nowMs < endMs) site.fail(`a request has waited for ${site.longestWaitMs} ms during the job of ${old}`)
  // A new leader does not know of a restart.
  if (losesLeader && action === 'restart') site.perform(action)
  await site.passUntil(() => site.lastUsed !== old, CHANGE_MS_MAX, `${old} still serves after its job`)
}

/** E2 */
async function requireNoPile(site: Site, world: TokenWorld): Promise<void> {
  const served = [await site.begin({ 'idle-timeout-mins': 10 })]
  for (let count = 2 + world.random.below(6); count > 0; count--) {
    served.push(await site.change())
    const findLeft = (): SimInstance | undefined => served.slice(0, -2).find(({ isActive }) => isActive)
    await site.passUntil(() => findLeft() === undefined, STOP_MS_MAX, `${findLeft()} can get no request, but stays`)
  }
}

/** E3 */
async function requireRollbackEnds(site: Site): Promise<void> {
  await site.begin({ affinity: 'header:x-session' })
  const left = await site.change()
  site.session = 'kept'
  await site.pass(2_000)
  site.perform('rollback')
  await site.passUntil(() => site.lastUsed !== left, CHANGE_MS_MAX, `a session stays on ${left} after a rollback`)
}

/** Changes the token, and sends it steady traffic through all routers. */
class Site {
  lastUsed: SimInstance | undefined
  session: string | undefined
  readonly #world: TokenWorld
  readonly #check: string
  readonly #keys: Keys = { ...COMMON }
  readonly #operator: Operator
  readonly #open = new Set<{ readonly sentAtMs: number }>()

  constructor(world: TokenWorld, check: string) {
    this.#world = world
    this.#check = check
    this.#operator = new Operator(world, { name: ENDING_TOKEN, features: [], keys: this.#keys, pauseMsMax: 0 })
  }

  /** How long the oldest open request has waited. */
  get longestWaitMs(): number {
    const [oldest] = this.#open
    return oldest === undefined ? 0 : this.#world.time.nowMs - oldest.sentAtMs
  }

  fail(problem: string): never {
    throw new Violation(this.#check, problem)
  }

  begin(keys: Keys): Promise<SimInstance> {
    Object.assign(this.#keys, keys)
    return this.change()
  }

  perform(action: Action): void {
    void this.#operator.perform(action)
  }

  /** Returns the instance of the new version, once all routers use it. */
  async change(): Promise<SimInstance> {
    const before = this.lastUsed?.program.version
    this.perform('good')
    await this.passUntil(() => this.lastUsed?.program.version !== before, CHANGE_MS_MAX, 'no new version serves')
    await this.pass(2_000)
    return this.lastUsed!
  }

  pass(ms: number): Promise<void> {
    const endMs = this.#world.time.nowMs + ms
    return this.passUntil(() => this.#world.time.nowMs >= endMs, ms, '')
  }

  async passUntil(isDone: () => boolean, limitMs: number, problem: string): Promise<void> {
    const world = this.#world
    for (const endMs = world.time.nowMs + limitMs; !isDone(); await world.time.runUntil(world.time.nowMs + GAP_MS)) {
      if (world.time.nowMs >= endMs) this.fail(problem)
      const open = { sentAtMs: world.time.nowMs }
      this.#open.add(open)
      const request = { method: 'GET', path: '/', token: ENDING_TOKEN, tookMs: 20, session: this.session }
      const router = world.pick(world.readyRouters())!
      const check = world.checks.requested(ENDING_TOKEN, router)
      router.send(request, answer => {
        this.#open.delete(open)
        this.lastUsed = answer.instance ?? this.lastUsed
        check(answer)
      })
    }
  }
}
