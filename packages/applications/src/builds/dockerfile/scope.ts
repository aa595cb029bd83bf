import { type Budget, expand, parseList, protect, Refusal, show, splitAssignment, splitWords } from './words.ts'

/** What a build must know of an image in the engine. */
export interface BaseImage {
  readonly id: string
  readonly user?: string | undefined
  /** Entries of the form `NAME=VALUE`. */
  readonly env?: readonly string[] | undefined
  readonly shell?: readonly string[] | undefined
}

const ROOT = /^(?:root|0|)(?::|$)/
/** An image chooses its user freely, and the name becomes part of a line for the engine. */
const USER = /^(?!.{0,512}--)\w[\w.@-]{0,255}(?::[\w.@-]{1,256})?$/
/** What a variable or a volume counts in the budget each time that a stage inherits it. */
const ENTRY_CHARS = 16

/** What the instructions of a stage have set so far. A stage inherits it from its base. */
export class Scope {
  readonly escapeChar: string
  readonly args = new Map<string, string>()
  readonly volumes = new Set<string>()
  readonly #env = new Map<string, string>()
  shell: readonly string[] = ['/bin/sh', '-c']
  readonly #budget: Budget
  #user = ''

  constructor(escapeChar: string, base: Scope | BaseImage | undefined, budget: Budget) {
    this.#budget = budget
    this.escapeChar = escapeChar
    if (base instanceof Scope) {
      budget.spend(ENTRY_CHARS * (base.args.size + base.volumes.size + base.#env.size))
      this.args = new Map(base.args)
      this.volumes = new Set(base.volumes)
      this.#env = new Map(base.#env)
      this.#user = base.#user
    } else {
      for (const [name, value = ''] of (base?.env ?? []).map(splitAssignment)) this.#env.set(name, value)
      this.#user = base?.user ?? ''
    }
    if (base?.shell !== undefined && base.shell.length > 0) this.shell = base.shell
  }

  get(name: string): string | undefined {
    return this.#env.get(name) ?? this.args.get(name)
  }

  expand(word: string, keepsQuotes = false): string {
    return expand(word, { variables: this, escapeChar: this.escapeChar, budget: this.#budget, keepsQuotes })
  }

  protect(value: string): string {
    this.#budget.spend(value.length)
    return protect(value, this.escapeChar)
  }

  /** Whether `findUser` has an answer. */
  get hasPlainUser(): boolean {
    return ROOT.test(this.#user) || USER.test(this.#user)
  }

  /** Returns the user of the next step, or undefined for root. */
  findUser(): string | undefined {
    if (this.hasPlainUser) return ROOT.test(this.#user) ? undefined : this.#user
    throw new Refusal(`${show(this.#user)} is not the name of a user. Write USER with a name or a number above.`)
  }

  /** Notes the effect of an instruction. */
  follow(keyword: string, rest: string): void {
    // The group is empty if its variable comes from a base image that is not known yet.
    if (keyword === 'USER') this.#user = this.expand(rest).replace(/:$/, '')
    if (keyword === 'SHELL') this.shell = parseList(rest) ?? this.shell
    if (keyword === 'VOLUME')
      for (const path of parseList(rest) ?? rest.split(/\s+/)) this.volumes.add(this.expand(path))
    if (keyword === 'ENV') for (const [name, value] of this.#readEnv(rest)) this.#env.set(name, value)
  }

  /** All values of one instruction see the variables as they were before it. */
  #readEnv(rest: string): readonly (readonly [string, string])[] {
    const pairs = splitWords(rest, this.escapeChar).map(splitAssignment)
    const [[first, value] = ['', '']] = pairs
    if (value === undefined) return [[first, this.expand(rest.slice(first.length).trim())]]
    return pairs.map(([name, written = '']) => [this.expand(name), this.expand(written)])
  }
}
