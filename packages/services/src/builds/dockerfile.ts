import { err, ok, type Result } from '@waiter/base'
import { type DockerfileProblem, type Instruction, splitDockerfile } from './dockerfile-lines.ts'

export const DOCKERFILE_CHARS_MAX = 65_536
/** The limit on the different images that one Dockerfile names. */
export const BASE_IMAGES_MAX = 16

/** One line for the engine. If it names an image, the image's id goes between `text` and `after`. */
interface Step {
  readonly keyword: string
  readonly text: string
  readonly image?: string
  readonly after?: string
}

/**
 * A Dockerfile that an engine may build for a user. An engine would take any image from its cache, whoever owns it, and
 * would fetch URLs on the host's network. So it never gets the user's text, but lines that are written from this form.
 */
export interface Dockerfile {
  readonly escapeChar: string
  readonly steps: readonly Step[]
  /** The references of the images in `FROM` and `COPY --from`. */
  readonly images: readonly string[]
  /** The variables that an `ARG` declares, with their values. */
  readonly args: Readonly<Record<string, string>>
}

const PLAIN_KEYWORDS =
  'ARG CMD ENTRYPOINT ENV EXPOSE HEALTHCHECK LABEL MAINTAINER SHELL STOPSIGNAL USER VOLUME WORKDIR'.split(' ')
/** The flags that each instruction may have. `--link` only speeds BuildKit up, so it is left out of the result. */
const FLAGS: Readonly<Record<string, readonly string[]>> = {
  FROM: ['platform'],
  RUN: [],
  COPY: ['from', 'chown', 'chmod', 'link'],
  ADD: ['chown', 'chmod', 'link'],
}
const FLAG = /^--([a-z-]+)(?:=([\w.:/@${}+,=-]*))?$/
const HERE_DOCUMENT = /(?:^|\s)\d*<<-?\s*["'A-Za-z_\\]/
/** A source of `ADD` that cannot become a URL, whatever the variables are. */
const LOCAL_SOURCE = /^[^:$"'`\\]+$/
const VARIABLE = /\$(?:(\w+)|\{(\w+)(?::([-+])([^${}]*))?\})/g
const ASSIGNMENT = /(?:^|\s)(\w+)(?:=("[^"]*"|'[^']*'|\S*))?/g
/** A longer value cannot be part of an image's name. The limit stops values that double in each line. */
const EXPANDED_CHARS_MAX = 2_048
const SHOWN_CHARS_MAX = 60
const ELSEWHERE = 'or build the image yourself and use waiter deploy --image'

class Refusal extends Error {}

/** @param env the values for `ARG` */
export function readDockerfile(
  text: string,
  env: Readonly<Record<string, string>>,
): Result<Dockerfile, DockerfileProblem> {
  if (text.length > DOCKERFILE_CHARS_MAX)
    return err({ line: 1, message: `A Dockerfile may have at most ${DOCKERFILE_CHARS_MAX} characters.` })
  const lines = splitDockerfile(text)
  if (!lines.ok) return lines
  const reader = new StepReader(env)
  const steps: Step[] = []
  for (const instruction of lines.value.instructions) {
    try {
      steps.push({ keyword: instruction.keyword, ...reader.read(instruction) })
    } catch (error) {
      if (!(error instanceof Refusal)) throw error
      return err({ line: instruction.line, message: error.message })
    }
  }
  if (!steps.some(({ keyword }) => keyword === 'FROM')) return err({ line: 1, message: 'It has no FROM instruction.' })
  return ok({
    escapeChar: lines.value.escapeChar,
    steps,
    images: [...reader.images],
    args: Object.fromEntries(reader.args),
  })
}

export interface Rendering {
  /** The id of each image in the engine, by reference. */
  readonly ids: ReadonlyMap<string, string>
  /** The instruction that follows each `FROM`, and each `LABEL`, which could undo it. */
  readonly mark: string
  /** The last instruction. */
  readonly end: string
}

/** Writes the Dockerfile for the engine, with one line for each instruction. */
export function renderDockerfile({ escapeChar, steps }: Dockerfile, { ids, mark, end }: Rendering): string {
  const lines = steps.flatMap(({ keyword, text, image, after = '' }) => {
    const line = `${keyword} ${text}${image === undefined ? '' : ids.get(image)}${after}`
    return keyword === 'FROM' || keyword === 'LABEL' ? [line, mark] : [line]
  })
  return [`# escape=${escapeChar}`, ...lines, end, ''].join('\n')
}

type Line = Omit<Step, 'keyword'>

class StepReader {
  readonly images = new Set<string>()
  readonly args = new Map<string, string>()
  readonly #env: Readonly<Record<string, string>>
  /** The variables that are declared before the first `FROM`. Only they may be part of an image's name. */
  readonly #globals = new Map<string, string>()
  /** The user's name of each stage so far, in lower case. */
  readonly #stages: (string | undefined)[] = []

  constructor(env: Readonly<Record<string, string>>) {
    this.#env = env
  }

  read({ keyword, rest }: Instruction): Line {
    if (keyword === 'ONBUILD') throw new Refusal('ONBUILD is not supported. Write its instruction where it is needed.')
    if (!(PLAIN_KEYWORDS.includes(keyword) || Object.hasOwn(FLAGS, keyword)))
      throw new Refusal(
        `${show(keyword)} is not an instruction. A continued line needs \\ at the end of the line before.`,
      )
    if (this.#stages.length === 0 && keyword !== 'ARG' && keyword !== 'FROM')
      throw new Refusal('Only ARG may come before the first FROM.')
    if (keyword === 'ARG') this.#declare(rest)
    if (PLAIN_KEYWORDS.includes(keyword)) return { text: rest }
    if (HERE_DOCUMENT.test(rest)) throw new Refusal(`Here-documents (<<) need BuildKit. Use a script, ${ELSEWHERE}.`)
    const { flags, operands } = splitFlags(keyword, rest)
    if (keyword === 'FROM') return this.#readFrom(flags.get('platform'), operands)
    const kept = ['chown', 'chmod'].flatMap(name => (flags.has(name) ? [`--${name}=${flags.get(name)} `] : [])).join('')
    if (keyword === 'ADD') return { text: kept + renderLocalPaths(operands) }
    const from = flags.get('from')
    return from === undefined ? { text: kept + operands } : this.#readCopy(this.#expand(from), ` ${kept}${operands}`)
  }

  #declare(rest: string): void {
    for (const [, name = '', written] of rest.matchAll(ASSIGNMENT)) {
      const given = Object.hasOwn(this.#env, name) ? this.#env[name] : undefined
      if (given !== undefined) this.args.set(name, given)
      const value = given ?? (written === undefined ? undefined : this.#expand(written))
      if (this.#stages.length === 0 && value !== undefined) this.#globals.set(name, value.slice(0, EXPANDED_CHARS_MAX))
    }
  }

  #readFrom(platform: string | undefined, operands: string): Line {
    if (platform !== undefined && !/^\$\{?(?:BUILD|TARGET)PLATFORM\}?$/.test(platform))
      throw new Refusal("An image is built for the host's own platform. Remove --platform.")
    const [written = '', as = 'as', name, ...more] = operands.split(/\s+/)
    const reference = this.#expand(written)
    if (reference === '' || as.toLowerCase() !== 'as' || more.length > 0)
      throw new Refusal('Write FROM IMAGE or FROM IMAGE AS NAME. A variable in IMAGE needs an ARG with a value above.')
    const stage = this.#stages.indexOf(reference.toLowerCase())
    const after = ` AS ${nameStage(this.#stages.length)}`
    this.#stages.push(name?.toLowerCase())
    if (stage >= 0) return { text: nameStage(stage), after }
    return reference === 'scratch' ? { text: reference, after } : { text: '', image: this.#use(reference), after }
  }

  #readCopy(from: string, after: string): Line {
    const stage = /^\d+$/.test(from) ? Number(from) : this.#stages.indexOf(from.toLowerCase())
    if (from === '' || stage >= this.#stages.length - 1)
      throw new Refusal('--from must name an earlier stage or an image.')
    return stage >= 0
      ? { text: `--from=${nameStage(stage)}`, after }
      : { text: '--from=', image: this.#use(from), after }
  }

  #use(reference: string): string {
    if (this.images.add(reference).size <= BASE_IMAGES_MAX) return reference
    throw new Refusal(`A Dockerfile may name at most ${BASE_IMAGES_MAX} images.`)
  }

  #expand(word: string): string {
    const unquoted = word.replace(/^(["'])(.*)\1$/, '$2')
    const expanded = unquoted.replaceAll(VARIABLE, (_, bare, braced, operator, other) => {
      const value = this.#globals.get(bare ?? braced) ?? ''
      if (operator === '+') return value === '' ? '' : other
      return value === '' ? (other ?? '') : value
    })
    return expanded.slice(0, EXPANDED_CHARS_MAX)
  }
}

/** Stages get new names, so that an engine cannot take a user's name of a stage for the name of a cached image. */
function nameStage(index: number): string {
  return `waiter-stage-${index}`
}

function splitFlags(keyword: string, rest: string): { flags: ReadonlyMap<string, string>; operands: string } {
  const flags = new Map<string, string>()
  let operands = rest
  while (operands.startsWith('--')) {
    const [word = ''] = operands.split(/\s/, 1)
    const [, name = '', value = ''] = FLAG.exec(word) ?? []
    // Buildah takes the value of any flag that contains `--from` for an image, and pulls it.
    if (!FLAGS[keyword]?.includes(name) || (name !== 'from' && value.includes('--from')))
      throw new Refusal(`${keyword} ${show(word)} is not supported. Remove the flag, ${ELSEWHERE}.`)
    flags.set(name, value)
    operands = operands.slice(word.length).trimStart()
  }
  return { flags, operands }
}

/** Writes the paths of `ADD` as a JSON list, so that the engine splits them in the same way. */
function renderLocalPaths(operands: string): string {
  const paths = parseList(operands) ?? operands.split(/\s+/)
  if (paths.slice(0, -1).every(path => LOCAL_SOURCE.test(path))) return JSON.stringify(paths)
  throw new Refusal(
    "ADD takes only plain paths in the folder, because the engine would fetch a URL on the host's network. Download with RUN, or use COPY.",
  )
}

function parseList(text: string): readonly string[] | undefined {
  try {
    const list: unknown = JSON.parse(text)
    return Array.isArray(list) && list.every(item => typeof item === 'string') ? list : undefined
  } catch {
    return undefined
  }
}

function show(text: string): string {
  return JSON.stringify(text.slice(0, SHOWN_CHARS_MAX))
}
