/** The stages through which one try takes an application, and what it sees in them. */
import type { Entry, Steps } from './entry.ts'

/** The steps of one visitor, in parts that run in the order of their keys. */
export type Visit = Readonly<Record<string, Steps>>

export interface Failure {
  readonly part: string
  readonly problem: string
}

export interface Visitors extends AsyncDisposable {
  visit(visit: Visit): Promise<Failure | undefined>
  /** Runs 20 clients with sessions beside this visit, and counts the instances that answer them. */
  crowd(visit: Visit): Promise<{ readonly instances: number; readonly problem: string | undefined }>
  /** @returns the protected paths that are served */
  findExposed(): Promise<readonly string[]>
}

/** Acts as the application's owner. A method throws a `ReportedError` if Waiter tells the owner that it failed. */
export interface Operations {
  /** @returns Waiter's output */
  deploy(): Promise<string>
  followAdvice(): Promise<void>
  /** Runs the entry's `setup`. */
  setUp(): Promise<Visitors>
  /** Runs the command that keeps files. @returns whether `waiter status` offered one */
  keepFiles(): Promise<boolean>
  /** Runs `use` while the service has two instances, or one if its token allows no more. */
  scaleOut(use: (instances: number) => Promise<void>): Promise<void>
  changeSecret(): Promise<void>
  changeCode(): Promise<void>
  rollBack(): Promise<void>
  reboot(): Promise<void>
  /** Whether any output has had the command or the line that keeps files. */
  readonly isWarned: boolean
}

/** Waiter has told the owner of a failure. */
export class ReportedError extends Error {
  readonly output: string

  constructor(summary: string, output: string) {
    super([summary, ...output.trimEnd().split('\n').slice(-15)].join('\n  '))
    this.output = output
  }
}

/** The application fails, although Waiter has reported no failure. */
export class UnreportedError extends Error {}

export interface Findings {
  /** The stage that is running, or `end`. */
  stage: string
  data: 'none' | 'not reached' | 'kept' | 'unreadable' | 'lost with a warning' | 'lost silently'
  exposed: readonly string[]
  isFalseSuccess: boolean
  hasHeeded: boolean
  /** How many instances answered the 20 clients. */
  instances: number
  /** The output of the first deployment, and of a command that was the first thing to fail. */
  message: string
  readonly problems: string[]
}

export interface TryOptions {
  readonly isAdvised: boolean
  readonly isHeeding: boolean
}

export function createFindings({ data }: Entry): Findings {
  return {
    stage: 'start',
    data: data === undefined ? 'none' : 'not reached',
    exposed: [],
    isFalseSuccess: false,
    hasHeeded: false,
    instances: 0,
    message: '',
    problems: [],
  }
}

function planVisits({ signup = [], login = [], checks, data }: Entry): Record<'signup' | 'first' | 'later', Visit> {
  const { write = [], read = [] } = data ?? {}
  return { signup: { signup }, first: { login, checks, write, read }, later: { login, read, checks } }
}

/** Runs an entry's steps against an application that runs without Waiter. @returns the first problem */
export async function verifyEntry(entry: Entry, visitors: Visitors): Promise<string | undefined> {
  const { signup, first, later } = planVisits(entry)
  const { problem } = (await visitors.visit(signup)) ?? (await visitors.visit(first)) ?? (await visitors.crowd(later))
  if (problem !== undefined) return problem
  const exposed = await visitors.findExposed()
  return exposed.length === 0 ? undefined : `It serves ${exposed.join(', ')}.`
}

export class Stages {
  readonly #seen: Findings
  readonly #visits: ReturnType<typeof planVisits>
  readonly #owner: Operations
  readonly #onStage: (seen: Findings) => void

  /** `onStage` gets the findings before each stage and at the end, so that they outlive a try that is killed. */
  constructor(entry: Entry, owner: Operations, onStage: (seen: Findings) => void) {
    this.#seen = createFindings(entry)
    this.#visits = planVisits(entry)
    this.#owner = owner
    this.#onStage = onStage
  }

  async run(options: TryOptions): Promise<Findings> {
    await this.#play(options).catch(error => this.#note(error))
    this.#begin('end')
    return this.#seen
  }

  async #play({ isAdvised, isHeeding }: TryOptions): Promise<void> {
    const owner = this.#owner
    this.#begin('first deployment')
    if (isAdvised) await owner.followAdvice()
    this.#seen.message = await owner.deploy()
    await using visitors = await owner.setUp()
    const failure = (await visitors.visit(this.#visits.signup)) ?? (await visitors.visit(this.#visits.first))
    await this.#conclude(visitors, failure)
    if (this.#seen.data === 'not reached') this.#seen.data = 'kept'
    if (isHeeding) this.#seen.hasHeeded = await owner.keepFiles()

    const stages = {
      // The later stages can still show whether the data is safe.
      'second instance': () =>
        owner.scaleOut(wanted => this.#crowd(visitors, wanted)).catch(error => this.#note(error)),
      'changed secret': () => owner.changeSecret(),
      'changed code': () => owner.changeCode(),
      rollback: () => owner.rollBack(),
      reboot: () => owner.reboot(),
    }
    for (const [stage, change] of Object.entries(stages)) {
      this.#begin(stage)
      await change()
      await this.#conclude(visitors, await visitors.visit(this.#visits.later))
    }
  }

  async #crowd(visitors: Visitors, wanted: number): Promise<void> {
    const { instances, problem } = await visitors.crowd(this.#visits.later)
    this.#seen.instances = instances
    if (problem !== undefined) throw new UnreportedError(problem)
    if (instances < wanted) throw new Error(`The clients reached only ${instances} of ${wanted} instances.`)
  }

  async #conclude(visitors: Visitors, failure: Failure | undefined): Promise<void> {
    const seen = this.#seen
    if (failure !== undefined && failure.part !== 'checks' && seen.data === 'kept') {
      // A failed login hides the marker, and may itself mean that the account is lost.
      if (failure.part !== 'read') seen.data = 'unreadable'
      else seen.data = this.#owner.isWarned ? 'lost with a warning' : 'lost silently'
    }
    for (const path of await visitors.findExposed()) {
      if (seen.exposed.includes(path)) continue
      seen.exposed = [...seen.exposed, path]
      this.#note(new Error(`${path} is served without a login.`))
    }
    if (failure !== undefined) throw new UnreportedError(failure.problem)
  }

  #note(error: Error): void {
    const seen = this.#seen
    if (error instanceof ReportedError && seen.problems.length === 0) seen.message += error.output
    seen.isFalseSuccess ||= error instanceof UnreportedError
    seen.problems.push(`${seen.stage}: ${error.message}`)
  }

  #begin(stage: string): void {
    this.#seen.stage = stage
    this.#onStage(this.#seen)
  }
}
