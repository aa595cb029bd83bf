/** The rules T16 and T17 of README.md. They use a token of their own, after all others have been deleted. */
import { Violation } from '@waiter/testkit/simulation'
import { COMMON } from './mix.ts'
import { Operator } from './operator.ts'
import type { ClientRequest } from './sim-exchange.ts'
import type { Sickness, SimInstance } from './sim-instance.ts'
import type { TokenWorld } from './token-world.ts'

const TOKEN = 'trio'
const COUNT = 3
const BALANCINGS = ['oldest', 'youngest', 'random', 'round-robin', 'least-loaded']
const SICKNESSES: readonly Sickness[] = ['fails', 'hangs']
const GAP_MS = 200
const START_MS_MAX = 60_000
const BAD_ROUTE_MS = 30_000
/** An instance that was taken out for a route that hangs has stopped after this time. */
const BAD_ROUTE_ENDS_MS = 60_000
/** This allows for a change of leader, for a sickness that only a few requests meet, and for the drain. */
const REPLACEMENT_MS_MAX = 240_000

export async function requireSickReplaced(world: TokenWorld): Promise<void> {
  // The search for another planted bug has no use for this step.
  if (world.mix.room < COUNT || (world.mutant !== undefined && world.mutant.outcomes === undefined)) return
  const keys = {
    ...COMMON,
    'min-instances': COUNT,
    'max-instances': COUNT,
    'concurrency-level': world.pick([1, 6, 64]),
    'load-balancing': world.pick(BALANCINGS),
    ...(world.happens(250) && { affinity: 'cookie' }),
  }
  world.note(`${TOKEN} has ${JSON.stringify(keys)}`)
  void new Operator(world, { name: TOKEN, features: [], keys, pauseMsMax: 0 }).perform('good')
  const trio = new Trio(world)
  await trio.passUntil(() => trio.isWhole, START_MS_MAX, `${TOKEN} does not get its instances`)
  trio.healthy = trio.instances
  await sendBadRoute(world, trio)

  const sickness = world.pick(SICKNESSES)
  const sick = trio.lastUsed!
  world.note(`${sick} ${sickness}`)
  sick.sickness = sickness
  trio.healthy = trio.healthy.filter(one => one !== sick)
  if (world.happens(300)) world.time.after(world.random.below(8_000), () => replaceLeader(world))
  const isReplaced = (): boolean => !sick.isActive && trio.isWhole
  await trio.passUntil(isReplaced, REPLACEMENT_MS_MAX, `${sick} ${sickness}, and has not been replaced`)
}

/** A client calls a route that fails or hangs on every instance, in bursts, while the others go on. */
async function sendBadRoute(world: TokenWorld, trio: Trio): Promise<void> {
  const sickness = world.pick(SICKNESSES)
  const { time, random } = world
  for (let burst = sickness === 'fails' ? 12 : 1; burst > 0; burst--)
    time.after(random.below(BAD_ROUTE_MS / 2), () => {
      for (let count = 5 + random.below(6); count > 0; count--) trio.send({ path: '/bad', sickness })
    })
  const endMs = time.nowMs + (sickness === 'fails' ? BAD_ROUTE_MS : BAD_ROUTE_ENDS_MS)
  await trio.passUntil(() => time.nowMs >= endMs && trio.badRequests === 0, 600_000, 'the bad route is not answered')
}

export function replaceLeader({ controls, time }: TokenWorld): void {
  const leader = controls.find(({ leads }) => leads)
  leader?.crash()
  time.after(1_000, () => leader?.start())
}

/** Sends steady traffic through all routers, and watches the token's instances. */
class Trio {
  /** The instances that must not stop. */
  healthy: readonly SimInstance[] = []
  lastUsed: SimInstance | undefined
  badRequests = 0
  readonly #world: TokenWorld

  constructor(world: TokenWorld) {
    this.#world = world
  }

  get instances(): readonly SimInstance[] {
    return [...this.#world.instances.values()].filter(one => one.program.token === TOKEN && one.isListening)
  }

  get isWhole(): boolean {
    return this.instances.length === COUNT
  }

  send(request: Pick<ClientRequest, 'path' | 'sickness'>): void {
    const world = this.#world
    const isBad = request.sickness !== undefined
    if (isBad) this.badRequests += 1
    const tookMs = 5 + world.random.below(100)
    world.pick(world.readyRouters())?.send({ method: 'GET', token: TOKEN, tookMs, ...request }, ({ instance }) => {
      if (isBad) this.badRequests -= 1
      else this.lastUsed = instance ?? this.lastUsed
    })
  }

  async passUntil(isDone: () => boolean, limitMs: number, problem: string): Promise<void> {
    const { time } = this.#world
    for (const endMs = time.nowMs + limitMs; !isDone(); await time.runUntil(time.nowMs + GAP_MS)) {
      const stopped = this.healthy.find(({ isActive }) => !isActive)
      if (stopped !== undefined) throw new Violation('healthy stays', `${stopped} was stopped, although it is not sick`)
      if (time.nowMs >= endMs) throw new Violation('sick goes', problem)
      this.send({ path: '/' })
    }
  }
}
