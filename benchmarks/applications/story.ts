/** Takes one application through its deployments, and judges the result. README.md lists the steps. */
import { randomBytes } from 'node:crypto'
import { type Application, only, parseList, REQUEST, type Settings, type Step, several, TEXT } from './list.ts'
import { type Send, Visitor } from './visitor.ts'

export interface Entry extends Application {
  readonly state: 'none' | 'database' | 'store'
  /** The edition's number is written after `text` in `file`, and `path` shows it. */
  readonly change: { readonly file: string; readonly text: string; readonly path: string; readonly status?: number }
  readonly prepare?: readonly string[]
  readonly 'advice-commands'?: readonly string[]
  readonly signup?: readonly Step[]
  readonly login?: readonly Step[]
}

/** A Waiter and a copy of one application. Each method throws what the user would read if it fails. */
export interface Stage {
  /**
   * Deploys the folder with `edition-N` in it. @returns the address
   * @throws {RefusedError} if the command stops before the upload
   */
  deploy(edition: number, settings: Settings, tag?: string): Promise<string>
  /** @returns the address */
  tag(tag: string): Promise<string>
  promote(tag: string): Promise<void>
  rollBack(): Promise<void>
  /** Waits until there is no instance. */
  sleep(): Promise<void>
  restart(): Promise<void>
  /** Runs shell commands in the folder. */
  shell(lines: readonly string[]): void
  readonly send: Send
}

export class RefusedError extends Error {}

type Outcome = 'works' | 'refused' | 'fails' | 'not reached'

export interface Result {
  readonly name: string
  readonly kind: string
  readonly state: Entry['state']
  serves: 'at the first try' | 'after the message' | 'no'
  data: 'none' | 'not reached' | 'kept' | 'lost'
  tag: Outcome
  trial: Outcome
  readonly problems: string[]
}

const CLIENTS = 10
const REQUESTS_PER_CLIENT = 10

/** @throws {Error} with the place of the first mistake */
export function parseStories(text: string): readonly Entry[] {
  const entries = parseList<Entry>(text, REQUEST, {
    state: { enum: ['none', 'database', 'store'] },
    change: only(['file', 'text', 'path'], { file: TEXT, text: TEXT, path: TEXT, status: { type: 'integer' } }),
    prepare: several(TEXT),
    'advice-commands': several(TEXT),
    signup: several(REQUEST),
    login: several(REQUEST),
  })
  for (const { name, state, change, data } of entries) {
    if (state === undefined || change === undefined) throw new Error(`${name} needs the keys state and change`)
    if (state !== 'none' && data === undefined) throw new Error(`${name} has state, so it needs the key data`)
  }
  return entries
}

export function hasPassed({ state, serves, data, tag, trial }: Result): boolean {
  const isFine = (outcome: Outcome): boolean => outcome === 'works' || (outcome === 'refused' && state === 'store')
  return serves !== 'no' && data !== 'lost' && isFine(tag) && isFine(trial)
}

export async function tellStory(entry: Entry, stage: Stage): Promise<Result> {
  const story = new Story(entry, stage)
  await story.tell().catch((error: Error) => {
    story.result.serves = 'no'
    story.result.problems.push(error.message)
  })
  return story.result
}

class Story {
  readonly result: Result
  readonly #entry: Entry
  readonly #stage: Stage
  #settings: Settings
  #site = ''
  /** The values that `signup` has found, such as a generated password. */
  #account: ReadonlyMap<string, string> = new Map()
  /** For each write, its marker and the values that are needed to read it. */
  readonly #records: ReadonlyMap<string, string>[] = []

  constructor(entry: Entry, stage: Stage) {
    const { name, kind, state, settings = {} } = entry
    this.#entry = entry
    this.#stage = stage
    this.#settings = settings
    const [tag, trial, data] = ['not reached', 'not reached', state === 'none' ? 'none' : 'not reached'] as const
    this.result = { name, kind, state, serves: 'at the first try', data, tag, trial, problems: [] }
  }

  /** A failure at the token's own address ends the story. After one of a tag or trial, it goes on. */
  async tell(): Promise<void> {
    const stage = this.#stage
    await this.#begin().catch((error: Error) => {
      const { advice, 'advice-commands': commands } = this.#entry
      if ((advice ?? commands) === undefined) throw error
      this.result.serves = 'after the message'
      this.result.problems.push(error.message)
      this.#settings = { ...this.#settings, ...advice }
      stage.shell(commands ?? [])
      return this.#begin()
    })
    await this.#load()

    const tag = await this.#attempt('tag', () => stage.tag('v1'))
    const callTag = async (moment: string): Promise<void> => {
      if (tag !== undefined) await this.#attempt('tag', () => this.#visit(moment, 1, tag))
    }
    await stage.deploy(2, this.#settings)
    await this.#visit('the second deployment', 2)
    await callTag('the second deployment')

    const trial = await this.#attempt('trial', () => stage.deploy(3, this.#settings, 'next'))
    if (trial !== undefined) await this.#attempt('trial', () => this.#visit('the trial', 3, trial))
    await this.#visit('the trial', 2)
    if (trial === undefined) await stage.deploy(3, this.#settings)
    else await stage.promote('next')
    await this.#visit('the promotion', 3)

    await stage.rollBack()
    await this.#visit('the rollback', 2)
    await stage.sleep()
    await this.#visit('the sleep', 2)
    await stage.restart()
    await callTag('the restart')
    await this.#visit('the restart', 2)
  }

  async #begin(): Promise<void> {
    this.#site = await this.#stage.deploy(1, this.#settings)
    const owner = this.#meet(this.#site)
    await this.#follow(owner, this.#entry.signup, 'During the signup')
    this.#account = owner.values
    await this.#visit('the first deployment', 1)
  }

  async #load(): Promise<void> {
    const steps = Array.from({ length: REQUESTS_PER_CLIENT }, () => this.#entry.checks[0]!)
    const clients = Array.from({ length: CLIENTS }, () => this.#follow(this.#meet(this.#site), steps, 'Under load'))
    await Promise.all(clients)
  }

  /** A new visitor checks the edition and the pages, reads all earlier writes, and adds one. */
  async #visit(moment: string, edition: number, site = this.#site): Promise<void> {
    const { change, checks, login, data } = this.#entry
    const place = `After ${moment}, at ${new URL(site).hostname}`
    const visitor = this.#meet(site)
    await this.#follow(visitor, [{ ...change, expect: `edition-${edition}` }], place)
    await this.#follow(visitor, [...checks, ...(login ?? [])], place)
    if (data === undefined) return
    const own = new Map(visitor.values)
    for (const [index, record] of this.#records.entries()) {
      for (const [name, value] of record) visitor.values.set(name, value)
      await this.#follow(visitor, data.read, `${place}, reading write ${index + 1}`).catch((error: Error) => {
        if (site === this.#site) this.result.data = 'lost'
        throw error
      })
      if (this.result.data === 'not reached') this.result.data = 'kept'
    }
    // The new files of a trial are set aside, so its visitor only reads. All other writes must last.
    if (moment === 'the trial' && site !== this.#site) return
    for (const [name, value] of own) visitor.values.set(name, value)
    await this.#follow(visitor, [...data.write, ...data.read], place)
    this.#records.push(new Map([...visitor.values].filter(([name]) => name !== 'site')))
  }

  #meet(site: string): Visitor {
    const visitor = new Visitor(site, this.#stage.send, `Marker-${randomBytes(8).toString('hex')}`)
    for (const [name, value] of this.#account) if (!visitor.values.has(name)) visitor.values.set(name, value)
    return visitor
  }

  async #follow(visitor: Visitor, steps: readonly Step[] = [], place: string): Promise<void> {
    const problem = await visitor.run(steps)
    if (problem !== undefined) throw new Error(`${place}, ${problem}`)
  }

  async #attempt<T>(what: 'tag' | 'trial', action: () => Promise<T>): Promise<T | undefined> {
    try {
      const value = await action()
      if (this.result[what] === 'not reached') this.result[what] = 'works'
      return value
    } catch (error) {
      this.result[what] = error instanceof RefusedError ? 'refused' : 'fails'
      this.result.problems.push((error as Error).message)
      return undefined
    }
  }
}
