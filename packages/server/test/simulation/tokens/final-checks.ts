/** The rules of README.md that wait for a state, once the faults have been repaired. */
import { STORE_PREFIXES, type TokenRecord } from '@waiter/services'
import { Violation } from '@waiter/testkit/simulation'
import { isWindowOpen, type TokenMix } from './mix.ts'
import type { SimInstance } from './sim-instance.ts'
import type { TokenWorld } from './token-world.ts'

const LOOK_MS = 1_000
/** All requests and calls end within this time. It allows for a back-off of one minute. */
const ANSWER_MS_MAX = 90_000
/** An old version may stay for its fallback period, its stale timeout, its sessions and its job, one after the other. */
const CHANGE_MS_MAX = 240_000
/** Two windows open within this time. */
const SCHEDULE_MS_MAX = 240_000
/** `adaptive` keeps an instance for longer if it has seen long pauses between requests. */
const REST_MS_MAX = 300_000
/** The fallback period is this much longer until a version with a release step takes over. */
const STEP_FALLBACK_MS = 3_600_000
/** The stale timeout, a job, and the time for which an unused release is kept. */
const REMOVAL_MS_MAX = 180_000
/** The records that belong to a service, a secret, a schedule, a release or a release step. */
const COLLECTED = ['services', 'secrets', 'schedules', 'releases', 'releaseSteps'] as const

type Look = () => Violation | undefined | Promise<Violation | undefined>

/** Lets time pass until `look` finds nothing. @throws Violation if that takes longer than `limitMs` */
async function waitFor({ time }: TokenWorld, limitMs: number, look: Look): Promise<void> {
  const endMs = time.nowMs + limitMs
  for (;;) {
    await time.runUntil(time.nowMs + LOOK_MS)
    const problem = await look()
    if (problem === undefined) return
    if (time.nowMs >= endMs) throw problem
  }
}

function waitForTokens(world: TokenWorld, limitMs: number, look: (token: TokenMix) => Violation | undefined) {
  return waitFor(world, limitMs, () => world.mix.tokens.map(look).find(Boolean))
}

function instancesOf({ instances }: TokenWorld, token: string): readonly SimInstance[] {
  return [...instances.values()].filter(({ program }) => program.token === token)
}

function servicesOf({ machines }: TokenWorld, token: string): readonly string[] {
  const commands = machines.flatMap(({ services }) => [...services.values()].map(one => one.definition.effective.cmd))
  return commands.filter(cmd => cmd?.startsWith(`${token} `)).map(String)
}

/** Returns the token if Waiter must be able to start it without a request. */
function findStartable({ checks }: TokenWorld, token: string): TokenRecord | undefined {
  const life = checks.tokens.find(token)
  return life?.goodSinceMs === undefined || life.record?.maintenance !== undefined ? undefined : life.record
}

/** T5 */
export function requireAnswers(world: TokenWorld): Promise<void> {
  const { checks } = world
  return waitForTokens(world, ANSWER_MS_MAX, ({ name }) =>
    checks.openRequests(name) + checks.openCalls(name) === 0
      ? undefined
      : new Violation('answered', `requests or calls for ${name} are still waiting`),
  )
}

/** T14 */
export function requireChangesEnded(world: TokenWorld): Promise<void> {
  const sinceMs = world.time.nowMs
  return waitFor(world, CHANGE_MS_MAX, () => {
    const stalled = world.checks.changes.findStalled(sinceMs)
    if (stalled !== undefined) throw new Violation('change ends', stalled)
    const open = world.checks.changes.findOpen()
    return open === undefined ? undefined : new Violation('change ends', open)
  })
}

/** T12 */
export function requireSchedules(world: TokenWorld): Promise<void> {
  const sinceMs = world.time.nowMs
  const filled = new Set<string>()
  // No time is called twice, so calls pause after a clock has gone back. Skip that pause.
  const wallMs = Math.max(...world.hosts.map(({ wallMsMax }) => wallMsMax))
  for (const host of world.hosts) host.setWallClock(wallMs - host.wallMs())
  return waitForTokens(world, SCHEDULE_MS_MAX, ({ name }) => {
    for (const entry of findStartable(world, name)?.schedule ?? []) {
      if ('call' in entry) {
        if (!world.checks.hadCall(name, sinceMs)) return new Violation('call', `${name} gets no scheduled call`)
        continue
      }
      // Idle services get only the room that others leave.
      if (world.mix.settings.capacity !== undefined) continue
      // The kill of an always-on service holds until the next write, and so outlasts the window.
      const life = world.checks.tokens.find(name)
      if (life?.isKilled && life.record?.['always-on'] === true) continue
      const serving = instancesOf(world, name).filter(one => one.isListening && one.record.standby === undefined)
      const isOpen = isWindowOpen(world.newest?.control.process.clock.wallMs() ?? 0)
      if (isOpen && serving.length >= entry.instances) filled.add(name)
      if (!filled.has(name)) return new Violation('window', `no window of ${name} has ${entry.instances} instances`)
    }
    return undefined
  })
}

/** T6 and T10 */
export async function requireRest(world: TokenWorld): Promise<void> {
  const look = (token: TokenMix): Violation | undefined => findUnrest(world, token) ?? findStandbySurplus(world)
  await waitForTokens(world, REST_MS_MAX, token => (awaitsStep(world, token) ? undefined : look(token)))
  if (world.mix.tokens.some(token => look(token) !== undefined)) await waitForTokens(world, STEP_FALLBACK_MS, look)
}

/** Whether the step of the token's latest version has failed, and no withdrawal has ended the wait for that version. */
function awaitsStep({ checks: { tokens, steps } }: TokenWorld, { name: token }: TokenMix): boolean {
  const version = tokens.find(token)?.record?.version
  return version !== undefined && steps.hasFailed({ token, version }) && !tokens.wasWithdrawn({ token, version })
}

function findUnrest(world: TokenWorld, { name, keys, features }: TokenMix): Violation | undefined {
  const { checks, mix } = world
  const life = checks.tokens.find(name)
  const running = instancesOf(world, name)
  if (life?.record?.['always-on'] === true) {
    const isOwed = findStartable(world, name) !== undefined && !life.isKilled
    const hasRoom = [...world.instances.values()].filter(one => one.record.standby === undefined).length < mix.room
    const isDown = isOwed && hasRoom && !running.some(({ isListening }) => isListening)
    return isDown ? new Violation('always on', `${name} has no healthy instance`) : undefined
  }
  if (life?.record !== undefined && mix.tokens.some(other => other.name !== name && staysRoot(world, other)))
    return undefined
  const check = features.includes('no-wake') ? 'no-wake' : 'collected'
  if (life?.record === undefined || keys['idle-timeout-mins'] !== undefined) {
    const left = [...servicesOf(world, name), ...running]
    return left.length === 0 ? undefined : new Violation(check, `unused services are still there: ${left.join(', ')}`)
  }
  // The service itself stays for the default idle timeout, and so do a start that keeps failing and both sides of a split.
  const awake = running.filter(one => one.program.behaviour !== 'broken' && one.record.standby === undefined)
  if (awake.length === 0 || checks.tokens.isSplit(name)) return undefined
  const explained = awake.map(one => `${one} (${world.newest?.control.explain(one.definition.id)})`)
  return new Violation(check, `unused instances still run: ${explained.join(', ')}`)
}

/** Whether a token wakes the others, and has a reason to stay without requests. */
function staysRoot(world: TokenWorld, token: TokenMix): boolean {
  const { tokens } = world.checks
  const record = tokens.find(token.name)?.record
  if (record?.wakes === undefined) return false
  const keepsFailing = servicesOf(world, token.name).some(cmd => cmd.endsWith(' broken'))
  return record['always-on'] === true || tokens.isSplit(token.name) || awaitsStep(world, token) || keepsFailing
}

function findStandbySurplus({ machines, instances, mix, checks }: TokenWorld): Violation | undefined {
  const resting = [...instances.values()].filter(({ record }) => record.standby !== undefined)
  const paused = resting.find(({ program }) => checks.tokens.find(program.token)?.record?.maintenance !== undefined)
  if (paused !== undefined) return new Violation('standby', `${paused} stays on standby during maintenance`)
  for (const host of machines) {
    const own = resting.filter(({ machine }) => machine === host)
    const memMb = own.reduce((sum, { record }) => sum + (record.standby?.memMb ?? 0), 0)
    if (memMb > (mix.settings.standbyMemMb ?? 0))
      return new Violation('standby', `${memMb} MiB are on standby, which exceeds the budget: ${own.join(', ')}`)
  }
  return undefined
}

/** T15. All tokens must have been deleted. */
export function requireRemoval(world: TokenWorld): Promise<void> {
  return waitFor(world, REMOVAL_MS_MAX, async () => {
    const left = world.mix.tokens.flatMap(({ name }) => [...servicesOf(world, name), ...instancesOf(world, name)])
    if (left.length > 0) return new Violation('change ends', `deleted tokens still have services: ${left.join(', ')}`)
    for (const name of COLLECTED) for await (const { key } of world.store.list(STORE_PREFIXES[name])) left.push(key)
    return left.length === 0 ? undefined : new Violation('nothing left', `the store still has ${left.join(', ')}`)
  })
}
