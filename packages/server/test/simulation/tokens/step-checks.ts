import type { TaskOrder } from '@waiter/services'
import type { Action } from './operator.ts'
import { type Program, programOf } from './programs.ts'
import { restoreSteps } from './restore-steps.ts'
import type { SimInstance } from './sim-instance.ts'
import type { SimMachine } from './sim-machine.ts'
import type { TokenLife } from './token-log.ts'
import type { TokenWorld } from './token-world.ts'

/** Most steps are short. One in five outlasts a fallback period, a silent host or several writes. */
const STEP_MS_MAX = { short: 3_000, long: 25_000 }
/** The leader stores a run this long before it begins, at most, unless a fault delays it. */
const ORDER_MS = 1_000
/** One in so many steps meets a restore. */
const RESTORE_EVERY = 3

interface Run {
  readonly program: Program
  readonly serviceId: string
  readonly machine: SimMachine
  readonly isExclusive: boolean
  readonly life: TokenLife | undefined
  readonly beganAtMs: number
  /** How often the token's step may have been asked for again, before this run. */
  readonly excuses: number
  state: 'running' | 'succeeded' | 'failed'
  /** Set when an instance has started after its success. The cluster then knows its outcome. */
  isKnown?: true
}

/** Runs the commands of release steps, and checks the rules T18 to T20 of README.md. */
export class StepChecks {
  readonly runs: Run[] = []
  readonly #world: TokenWorld
  /** For each token, how many retries and changes of secrets were sent, and when the last retry was. */
  readonly #asked = new Map<string, { count: number; retriedAtMs: number }>()

  constructor(world: TokenWorld) {
    this.#world = world
  }

  calling(token: string, action: Action): void {
    const { count, retriedAtMs } = this.#asked.get(token) ?? { count: 0, retriedAtMs: Number.NEGATIVE_INFINITY }
    if (action !== 'retry' && action !== 'secret') return
    this.#asked.set(token, { count: count + 1, retriedAtMs: action === 'retry' ? this.#world.time.nowMs : retriedAtMs })
  }

  began(machine: SimMachine, id: string, { definition, command }: TaskOrder): void {
    const world = this.#world
    const program = programOf(definition)
    const run: Run = {
      program,
      serviceId: definition.id,
      machine,
      isExclusive: definition.core['single-instance'] === true,
      life: world.checks.tokens.find(program.token),
      beganAtMs: world.time.nowMs,
      excuses: this.#asked.get(program.token)?.count ?? 0,
      state: 'running',
    }
    world.note(`begin ${describe(run)}`)
    this.#checkOnce(run)
    this.#checkAlone(run)
    this.runs.push(run)
    const tookMs = world.random.below(world.happens(200) ? STEP_MS_MAX.long : STEP_MS_MAX.short)
    if (this.runs.length % RESTORE_EVERY === 0)
      world.time.after(Math.floor(tookMs / 2), () => void restoreSteps(world, program.token))
    machine.process.clock.schedule(tookMs, () => {
      if (run.state !== 'running') return
      run.state = command === 'fail' || (command === 'flaky' && world.happens(500)) ? 'failed' : 'succeeded'
      world.note(`${run.state} ${describe(run)}`)
      machine.tasks.exit(id, run.state === 'failed' ? 1 : 0)
    })
  }

  /** A host has lost power. */
  lost(machine: SimMachine): void {
    for (const run of this.runs) if (run.machine === machine && run.state === 'running') run.state = 'failed'
    machine.tasks.lose()
  }

  /** Whether the newest step of the token's version has yet to succeed. */
  isPending({ token, version }: Pick<Program, 'token' | 'version'>): boolean {
    const hasStep = this.#world.checks.tokens.find(token)?.record?.['release-cmd'] !== undefined
    return hasStep && this.#runsOf({ token, version }).at(-1)?.state !== 'succeeded'
  }

  hasFailed(program: Pick<Program, 'token' | 'version'>): boolean {
    return this.#runsOf(program).at(-1)?.state === 'failed'
  }

  started(instance: SimInstance): void {
    const { checks } = this.#world
    const { definition, program } = instance
    const succeeded = this.#runsOf(program).findLast(run => run.state === 'succeeded')
    if (succeeded !== undefined) succeeded.isKnown = true
    else if (definition.core['release-cmd'] !== undefined)
      checks.fail('step first', `${instance} starts, but its release step has not succeeded`)
    const isSingle = definition.core['single-instance'] === true
    const beside = this.#listRunning(program.token).find(run => isSingle || run.isExclusive)
    if (beside !== undefined) checks.fail('step alone', `${instance} starts beside ${describe(beside)}`)
  }

  #checkOnce(run: Run): void {
    const earlier = this.#runsOf(run.program).filter(({ life, ...one }) => life === run.life && !this.#isGivenUp(one))
    const own = earlier.filter(({ serviceId }) => serviceId === run.serviceId)
    const repeated = earlier.find(({ state }) => state === 'succeeded') ?? (own.length > run.excuses && own.at(-1))
    if (repeated) this.#world.checks.fail('step once', `${describe(run)} repeats the run of ${repeated.beganAtMs}`)
  }

  #checkAlone(run: Run): void {
    const { instances, checks } = this.#world
    const { token } = run.program
    const [other] = this.#listRunning(token)
    if (other !== undefined) checks.fail('step alone', `${describe(run)} begins beside ${describe(other)}`)
    const instance = [...instances.values()].find(({ program }) => program.token === token)
    if (run.isExclusive && instance !== undefined)
      checks.fail('step alone', `${describe(run)} begins beside ${instance}`)
  }

  #runsOf({ token, version }: Pick<Program, 'token' | 'version'>): readonly Run[] {
    return this.runs.filter(({ program }) => program.token === token && program.version === version)
  }

  #listRunning(token: string): readonly Run[] {
    return this.runs.filter(run => run.program.token === token && run.state === 'running' && !this.#isGivenUp(run))
  }

  /** With a retry, the user confirms that a step on an unreachable host has ended. */
  #isGivenUp({ program, machine, beganAtMs, isKnown }: Omit<Run, 'life'>): boolean {
    if (isKnown) return false
    const retriedAtMs = this.#asked.get(program.token)?.retriedAtMs ?? Number.NEGATIVE_INFINITY
    return retriedAtMs >= beganAtMs - ORDER_MS && this.#world.checks.wasAway(machine, beganAtMs - ORDER_MS)
  }
}

function describe({ program, machine }: Run): string {
  return `the release step of ${program.token} ${program.version} on ${machine.name}`
}
