/** What is done with one application, and how it is judged. */
import { randomBytes } from 'node:crypto'
import type { Application, Settings } from './list.ts'
import { type Send, Visitor } from './visitor.ts'

/** A Waiter and a copy of one application. Each method throws what the user would read if it fails. */
export interface Stage {
  /** Changes a file, so that there is a new release, and deploys it. */
  deploy(settings: Settings): Promise<{ readonly url: string; readonly output: string }>
  /** Waits until the service has no instance. @returns the output of `waiter status` */
  sleep(): Promise<string>
  /** Runs `waiter` with these arguments. */
  run(args: readonly string[]): Promise<void>
  readonly send: Send
}

export interface Result {
  readonly name: string
  readonly kind: string
  readonly works: 'at the first try' | 'after the message' | 'no'
  readonly data:
    | 'none'
    | 'not reached'
    | 'kept'
    | 'kept on advice'
    | 'lost despite advice'
    | 'lost with a warning'
    | 'lost silently'
  /** Whether Waiter named files to keep. Without data, that may be a false alarm. */
  readonly isWarned: boolean
  readonly problems: readonly string[]
}

export interface TrialOptions {
  /** Whether the user runs the command that `waiter status` offers. By default, the user ignores all warnings. */
  readonly isHeeding: boolean
}

const FIRST_TRY_SHARE_MIN = 17 / 20

export async function runTrial(application: Application, stage: Stage, options: TrialOptions): Promise<Result> {
  const { name, kind, settings = {}, advice } = application
  const first = new Trial(application, stage, options)
  if (await first.run(settings)) return { name, kind, works: 'at the first try', ...first.seen }
  // A second try must not hide a loss of the first.
  if (advice === undefined || first.seen.data.startsWith('lost')) return { name, kind, works: 'no', ...first.seen }
  const second = new Trial(application, stage, options)
  const works = (await second.run({ ...settings, ...advice })) ? 'after the message' : 'no'
  return { name, kind, works, ...second.seen, problems: [...first.seen.problems, ...second.seen.problems] }
}

export function summarize(results: readonly Result[]) {
  const count = (where: (result: Result) => boolean): number => results.filter(where).length
  const firstTry = count(({ works }) => works === 'at the first try')
  const failed = count(({ works }) => works === 'no')
  const lostSilently = count(({ data }) => data === 'lost silently')
  const lostDespiteAdvice = count(({ data }) => data === 'lost despite advice')
  const isMet = firstTry / results.length >= FIRST_TRY_SHARE_MIN && failed + lostSilently + lostDespiteAdvice === 0
  return { tried: results.length, firstTry, failed, lostSilently, lostDespiteAdvice, isMet }
}

/** Finds the command that keeps an application's files in Waiter's output. @returns its arguments */
export function findKeepCommand(output: string): readonly string[] | undefined {
  // A long command continues after a backslash.
  const words = /\bwaiter (data keep .*)$/m.exec(output.replaceAll('\\\n', ''))?.[1]?.match(/'[^']*'|\S+/g)
  return words?.map(word => word.replaceAll("'", ''))
}

class Trial {
  readonly seen: { data: Result['data']; isWarned: boolean; readonly problems: string[] }
  readonly #application: Application
  readonly #stage: Stage
  readonly #options: TrialOptions
  #hasHeeded = false

  constructor(application: Application, stage: Stage, options: TrialOptions) {
    this.#application = application
    this.#stage = stage
    this.#options = options
    this.seen = { data: application.data === undefined ? 'none' : 'not reached', isWarned: false, problems: [] }
  }

  /** @returns whether the application passed its checks each time */
  async run(settings: Settings): Promise<boolean> {
    try {
      await this.#play(settings)
      return true
    } catch (error) {
      this.seen.problems.push((error as Error).message)
      return false
    }
  }

  async #play(settings: Settings): Promise<void> {
    const { checks, data } = this.#application
    const { url } = await this.#stage.deploy(settings)
    const visitor = new Visitor(url, this.#stage.send, `Marker-${randomBytes(8).toString('hex')}`)
    const problem = await visitor.run([...checks, ...(data?.write ?? []), ...(data?.read ?? [])])
    if (problem !== undefined) throw new Error(`After the first deployment, ${problem}`)

    const status = await this.#stage.sleep()
    const command = findKeepCommand(status)
    if (command !== undefined && this.#options.isHeeding) {
      await this.#stage.run(command)
      this.#hasHeeded = true
    }
    await this.#revisit(visitor, 'the sleep', status)

    const { output } = await this.#stage.deploy(settings)
    await this.#revisit(visitor, 'the second deployment', output)
    if (this.seen.data === 'not reached') this.seen.data = this.#hasHeeded ? 'kept on advice' : 'kept'
  }

  /** A warning counts only in `output`, which the user could read at the moment of the loss. */
  async #revisit(visitor: Visitor, moment: string, output: string): Promise<void> {
    const { checks, data } = this.#application
    const isWarned = findKeepCommand(output) !== undefined
    this.seen.isWarned ||= isWarned
    const problem = await visitor.run(checks)
    if (problem !== undefined) throw new Error(`After ${moment}, ${problem}`)
    if (data === undefined || this.seen.data !== 'not reached') return
    const loss = await visitor.run(data.read)
    if (loss === undefined) return
    this.seen.problems.push(`After ${moment}, ${loss}`)
    if (this.#hasHeeded) this.seen.data = 'lost despite advice'
    else this.seen.data = isWarned ? 'lost with a warning' : 'lost silently'
  }
}
