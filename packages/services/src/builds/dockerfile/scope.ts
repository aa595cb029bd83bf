import { expand, parseList, protect, Refusal, show, splitAssignment, splitWords } from './words.ts'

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
const USER = /^(?!.*--)\w[\w.@-]*(?::[\w.@-]+)?$/

/** What the instructions of a stage have set so far. A stage inherits it from its base. */
export class Scope {
  readonly escapeChar: string
  readonly args = new Map<string, string>()
  readonly volumes = new Set<string>()
  readonly #env = new Map<string, string>()
  shell: readonly string[] = ['/bin/sh', '-c']
  #user = ''

  constructor(escapeChar: string, base: Scope | BaseImage | undefined) {
    this.escapeChar = escapeChar
    if (base instanceof Scope) {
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
    return expand(word, { variables: this, escapeChar: this.escapeChar, keepsQuotes })
  }

  protect(value: string): string {
    return protect(value, this.escapeChar)
  }

  /** Returns the user of the next step, or undefined for root. */
  findUser(): string | undefined {
    if (ROOT.test(this.#user)) return undefined
    if (USER.test(this.#user)) return this.#user
    throw new Refusal(`${show(this.#user)} is not the name of a user. Write USER with a name or a number above.`)
  }

  /** Notes the effect of an instruction. */
  follow(keyword: string, rest: string): void {
    if (keyword === 'USER') this.#user = this.expand(rest)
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
