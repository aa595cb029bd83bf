/** The rules T23 and T24 of README.md. They use a circle of tokens of their own, after all others have been deleted. */
import { Violation } from '@waiter/testkit/simulation'
import { COMMON, type Keys, SCALING } from './mix.ts'
import { Operator } from './operator.ts'
import { replaceLeader } from './sick-checks.ts'
import type { SimInstance } from './sim-instance.ts'
import type { TokenWorld } from './token-world.ts'

const CIRCLE = ['front', 'middle', 'back']
const STAYS: readonly Keys[] = [{}, { 'busy-check': '/busy' }, { 'keep-warm-secs': 20 }]
const GAP_MS = 1_000
/** An earlier fault has been repaired, and a write has reached all nodes, after this time. */
const CALM_MS = 15_000
/** The held instances begin to start within this time after the root's. */
const TOGETHER_MS = 500
/** This is longer than any of the tokens would keep an instance by itself. */
const BUSY_MS = 100_000
const REST_MS_MAX = 300_000

export async function requireWakes(world: TokenWorld): Promise<void> {
  const { time, mix, mutant } = world
  const isChosen =
    mutant === undefined ? mix.tokens.some(({ features }) => features.includes('wakes')) : mutant.shownBy === 'held'
  if (!isChosen || mix.room < CIRCLE.length) return
  const operators = CIRCLE.map((name, index) => {
    const wakes = [CIRCLE[(index + 1) % CIRCLE.length]]
    const keys = { ...COMMON, ...world.pick(SCALING), ...world.pick(STAYS), wakes }
    world.note(`${name} has ${JSON.stringify(keys)}`)
    return new Operator(world, { name, features: [], keys, pauseMsMax: 0 })
  })
  const performAll = async (action: 'good' | 'remove'): Promise<void> => {
    for (const operator of operators) void operator.perform(action)
    await time.runUntil(time.nowMs + CALM_MS)
  }
  const listAwake = (): SimInstance[] =>
    [...world.instances.values()].filter(one => CIRCLE.includes(one.program.token) && one.record.standby === undefined)
  const useFor = async (ms: number): Promise<void> => {
    for (const endMs = time.nowMs + ms; time.nowMs < endMs; await time.runUntil(time.nowMs + GAP_MS))
      world.pick(world.readyRouters())?.send({ method: 'GET', path: '/', token: 'front', tookMs: 20 }, () => undefined)
  }
  await time.runUntil(time.nowMs + CALM_MS)
  await performAll('good')
  await useFor(2 * GAP_MS)
  const firsts = CIRCLE.map(name => listAwake().find(({ program }) => program.token === name))
  const [root, ...held] = firsts
  if (root === undefined || held.some(one => one === undefined || one.startedAtMs > root.startedAtMs + TOGETHER_MS))
    throw new Violation('held', `the circle has not started together: ${firsts.join(', ')}`)
  if (world.happens(500)) time.after(world.random.below(BUSY_MS / 2), () => replaceLeader(world))
  await useFor(BUSY_MS)
  const lost = held.find(one => !one?.isActive || one.record.standby !== undefined)
  if (lost !== undefined) throw new Violation('held', `${lost} has not stayed while its root was in use`)
  for (const endMs = time.nowMs + REST_MS_MAX; listAwake().length > 0; await time.runUntil(time.nowMs + GAP_MS))
    if (time.nowMs >= endMs)
      throw new Violation('circle sleeps', `unused instances still run: ${listAwake().join(', ')}`)
  await time.runUntil(time.nowMs + CALM_MS)
  if (listAwake().length > 0) throw new Violation('circle sleeps', `${listAwake().join(', ')} woke without a request`)
  await performAll('remove')
}
