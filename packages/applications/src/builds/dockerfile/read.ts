import { err, ok, type Result } from '@waiter/base'
import { type DockerfileProblem, type Instruction, splitDockerfile } from './lines.ts'
import { atLine, Budget, ELSEWHERE, expand, Refusal, show, splitAssignment, splitWords } from './words.ts'

export const DOCKERFILE_CHARS_MAX = 65_536
/** The limit on the different images that one Dockerfile names. */
export const BASE_IMAGES_MAX = 16
export const STAGES_MAX = 256

/** The reference of an image, or the number of an earlier stage. */
export type Source = string | number

export interface Mount {
  readonly type: 'bind' | 'cache' | 'tmpfs'
  readonly from: Source | undefined
  /** The other options, with their variables. */
  readonly options: Readonly<Record<string, string>>
}

/** An instruction whose flags are checked. `rest` is what follows them. */
export interface Step extends Instruction {
  readonly from?: Source | undefined
  readonly chown?: string | undefined
  readonly chmod?: string | undefined
  readonly mounts?: readonly Mount[]
}

export interface Stage {
  readonly number: number
  readonly line: number
  /** Undefined for `scratch`. */
  readonly base: Source | undefined
  readonly steps: readonly Step[]
}

/**
 * A Dockerfile that an engine may build for a user. An engine would take any image from its cache, whoever owns it, and
 * would fetch URLs on the host's network. So it never gets the user's text, but lines that are written from this form.
 */
export interface Dockerfile {
  readonly escapeChar: string
  /** The last stage and those that it needs, in their order. */
  readonly stages: readonly Stage[]
  /** The references of the images that these stages name. */
  readonly images: readonly string[]
  /** The variables of the token that an `ARG` declares. */
  readonly args: Readonly<Record<string, string>>
  /** The variables of the platform, and those that are declared before the first `FROM`. */
  readonly globals: ReadonlyMap<string, string>
}

const PLAIN_KEYWORDS =
  'ARG CMD ENTRYPOINT ENV EXPOSE HEALTHCHECK LABEL MAINTAINER SHELL STOPSIGNAL USER VOLUME WORKDIR'.split(' ')
/** The flags that each instruction may have. `--link` only speeds BuildKit up, so it is left out of the result. */
const FLAGS: Readonly<Record<string, RegExp>> = {
  FROM: /^--platform=/,
  RUN: /^--(?:mount=|network=default$)/,
  COPY: /^--(?:(?:from|chown|chmod)=[\w.:/@${}+,="'-]*|link(?:=\w+)?)$/,
  ADD: /^--(?:(?:chown|chmod)=[\w.:/@${}+,="'-]*|link(?:=\w+)?)$/,
}
const MOUNT_ALIASES: Readonly<Record<string, string>> = { src: 'source', dst: 'target', destination: 'target' }
const ARCHITECTURE_ALIASES: Readonly<Record<string, string>> = { x86_64: 'amd64', aarch64: 'arm64' }
/** These name the host's platform in `FROM`, even if an `ARG` gives them a default for builders that lack them. */
const OWN_PLATFORM = /^\$\{?(?:BUILD|TARGET)PLATFORM\}?$/
/** What is left of an image's name if a variable in it has no value. */
const INCOMPLETE_NAME = /^$|^[/:@]|[/:@]$|\$/

/**
 * @param env the values for `ARG`
 * @param architecture that of the building host, as images name it
 */
export function readDockerfile(
  text: string,
  env: Readonly<Record<string, string>>,
  architecture: string,
): Result<Dockerfile, DockerfileProblem> {
  if (text.length > DOCKERFILE_CHARS_MAX)
    return err({ line: 1, message: `A Dockerfile may have at most ${DOCKERFILE_CHARS_MAX} characters.` })
  const lines = splitDockerfile(text)
  if (!lines.ok) return lines
  const { escapeChar, instructions } = lines.value
  return catchRefusal(() => {
    const reader = new StageReader(env, architecture, escapeChar)
    for (const instruction of instructions) atLine(instruction.line, () => reader.add(instruction))
    return reader.finish()
  })
}

export function catchRefusal<T>(work: () => T): Result<T, DockerfileProblem> {
  try {
    return ok(work())
  } catch (error) {
    if (!(error instanceof Refusal)) throw error
    return err({ line: error.line ?? 1, message: error.message, needsValue: error.needsValue })
  }
}

interface WrittenStage {
  /** The user's name of the stage, in lower case. */
  readonly name: string | undefined
  readonly from: Instruction
  readonly instructions: Instruction[]
}

class StageReader {
  readonly #env: Readonly<Record<string, string>>
  readonly #architecture: string
  readonly #escapeChar: string
  readonly #budget = new Budget()
  readonly #args = new Map<string, string>()
  /** Only these variables may be part of an image's name. */
  readonly #globals = new Map<string, string>()
  readonly #written: WrittenStage[] = []
  readonly #needed = new Set<number>()
  readonly #images = new Set<string>()

  constructor(env: Readonly<Record<string, string>>, architecture: string, escapeChar: string) {
    this.#env = env
    this.#architecture = architecture
    this.#escapeChar = escapeChar
    const platform = { PLATFORM: `linux/${architecture}`, OS: 'linux', ARCH: architecture, VARIANT: '' }
    for (const side of ['BUILD', 'TARGET'])
      for (const [name, value] of Object.entries(platform)) this.#globals.set(side + name, value)
  }

  add(instruction: Instruction): void {
    const { keyword, rest } = instruction
    if (!(PLAIN_KEYWORDS.includes(keyword) || Object.hasOwn(FLAGS, keyword) || keyword === 'ONBUILD'))
      throw new Refusal(
        `${show(keyword)} is not an instruction. A continued line needs \\ at the end of the line before.`,
      )
    if (keyword === 'ARG') this.#declare(rest)
    if (keyword === 'FROM') {
      const name = /\sas\s+(\S+)$/i.exec(rest)?.[1]?.toLowerCase()
      if (this.#written.push({ name, from: instruction, instructions: [] }) > STAGES_MAX)
        throw new Refusal(`A Dockerfile may have at most ${STAGES_MAX} stages.`)
    } else if (this.#written.length > 0) this.#written.at(-1)!.instructions.push(instruction)
    else if (keyword !== 'ARG') throw new Refusal('Only ARG may come before the first FROM.')
  }

  /** Reads the stages from the last to the first, and skips those that no later one needs, as BuildKit does. */
  finish(): Dockerfile {
    if (this.#written.length === 0) throw new Refusal('It has no FROM instruction.')
    this.#needed.add(this.#written.length - 1)
    const stages: Stage[] = []
    for (const [number, { from, instructions }] of [...this.#written.entries()].reverse()) {
      if (!this.#needed.has(number)) continue
      const base = atLine(from.line, () => this.#readBase(from, number))
      const steps = instructions.map(one => atLine(one.line, () => this.#readStep(one, number)))
      stages.unshift({ number, line: from.line, base, steps })
    }
    const args = Object.fromEntries(this.#args)
    return { escapeChar: this.#escapeChar, stages, images: [...this.#images], args, globals: this.#globals }
  }

  #declare(rest: string): void {
    for (const [name, written] of splitWords(rest, this.#escapeChar).map(splitAssignment)) {
      const given = Object.hasOwn(this.#env, name) ? this.#env[name] : undefined
      if (given !== undefined) this.#args.set(name, given)
      if (this.#written.length > 0) continue
      const value = given ?? (written === undefined ? undefined : this.#expand(written))
      if (value !== undefined) this.#globals.set(name, value)
    }
  }

  #readBase(from: Instruction, number: number): Source | undefined {
    const { flags, rest } = this.#splitFlags(from)
    for (const [, platform] of flags) if (!OWN_PLATFORM.test(platform)) this.#requireOwnPlatform(this.#expand(platform))
    const [written = '', as = 'as', , ...more] = rest.split(/\s+/)
    if (as.toLowerCase() !== 'as' || more.length > 0) throw new Refusal('Write FROM IMAGE or FROM IMAGE AS NAME.')
    const reference = this.#expand(written)
    const stage = this.#findStage(reference)
    if (stage >= 0 && stage < number) return this.#need(stage)
    return reference === 'scratch' ? undefined : this.#use(reference)
  }

  #requireOwnPlatform(platform: string): void {
    const [architecture = this.#architecture] = platform.split('/').filter(part => part !== '' && part !== 'linux')
    if (architecture === this.#architecture || ARCHITECTURE_ALIASES[architecture] === this.#architecture) return
    throw new Refusal(
      `The host builds for linux/${this.#architecture}, not for ${show(platform)}. Remove --platform, ${ELSEWHERE}.`,
    )
  }

  #readStep(instruction: Instruction, number: number): Step {
    const { keyword } = instruction
    if (keyword === 'ONBUILD') throw new Refusal('ONBUILD is not supported. Write its instruction where it is needed.')
    if (PLAIN_KEYWORDS.includes(keyword)) return instruction
    const { flags, rest } = this.#splitFlags(instruction)
    const { from, chown, chmod } = Object.fromEntries(flags)
    const mounts = flags.flatMap(([name, value]) => (name === 'mount' ? this.#readMount(value, number) : []))
    // To the engines, the name of a later stage is that of an image, as in `COPY --from=composer`.
    const isImage = from !== undefined && this.#findStage(this.#expand(from)) > number
    const source = isImage ? this.#use(this.#expand(from)) : this.#readSource(from, number)
    return { ...instruction, rest, from: source, chown, chmod, mounts }
  }

  #readMount(text: string, number: number): readonly Mount[] {
    const pairs = text.split(',').map(field => {
      const [key, value = 'true'] = splitAssignment(field)
      return [MOUNT_ALIASES[key.toLowerCase()] ?? key.toLowerCase(), value]
    })
    const { type = 'bind', from, ...options }: Record<string, string> = Object.fromEntries(pairs)
    if (type === 'secret' || type === 'ssh') {
      // BuildKit also leaves the mount out if the client has nothing for it.
      if (options['required'] !== 'true') return []
      throw new Refusal(`A Dockerfile gets no secrets and no SSH agent. Remove "required", ${ELSEWHERE}.`)
    }
    if (type !== 'bind' && type !== 'cache' && type !== 'tmpfs')
      throw new Refusal(`${show(type)} is not a type of mount. Use bind, cache, tmpfs, secret or ssh.`)
    if (type !== 'bind' && options['target'] === undefined) throw new Refusal('The mount needs a target.')
    return [{ type, from: this.#readSource(from, number), options }]
  }

  #readSource(written: string | undefined, number: number): Source | undefined {
    if (written === undefined) return undefined
    const from = this.#expand(written)
    const stage = /^\d+$/.test(from) ? Number(from) : this.#findStage(from)
    if (written === '' || stage >= number) throw new Refusal('--from must name an earlier stage or an image.')
    return stage >= 0 ? this.#need(stage) : this.#use(from)
  }

  #findStage(written: string): number {
    const lower = written.toLowerCase()
    return this.#written.findIndex(({ name }) => name === lower)
  }

  #need(stage: number): number {
    this.#needed.add(stage)
    return stage
  }

  #use(reference: string): string {
    if (INCOMPLETE_NAME.test(reference)) {
      const advice = 'A variable in it needs an ARG above the first FROM, with a value there or in env.'
      throw Object.assign(new Refusal(`${show(reference)} is not the name of an image. ${advice}`), {
        needsValue: true,
      })
    }
    if (this.#images.add(reference).size <= BASE_IMAGES_MAX) return reference
    throw new Refusal(`A Dockerfile may name at most ${BASE_IMAGES_MAX} images.`)
  }

  #expand(word: string): string {
    return expand(word, { variables: this.#globals, escapeChar: this.#escapeChar, budget: this.#budget })
  }

  /** Returns the flags without their quotes. What follows them does not begin with `--`. */
  #splitFlags({ keyword, rest: whole }: Instruction): { flags: readonly [string, string][]; rest: string } {
    const flags: [string, string][] = []
    let rest = whole
    for (const word of splitWords(whole, this.#escapeChar)) {
      if (!word.startsWith('--')) break
      const [name, value = ''] = splitAssignment(word.slice(2).replaceAll(/["']/g, ''))
      // Buildah takes the value of any flag that contains `--from` for an image, and pulls it.
      if (!FLAGS[keyword]?.test(word) || (name !== 'from' && value.includes('--from')))
        throw new Refusal(`${keyword} ${show(word)} is not supported. Remove the flag, ${ELSEWHERE}.`)
      flags.push([name, value])
      rest = rest.slice(word.length).trimStart()
    }
    return { flags, rest }
  }
}
