import type { Result } from '@waiter/base'
import { createMatchCounter } from './count-matches.ts'
import type { DockerfileProblem } from './lines.ts'
import { catchRefusal, type Dockerfile, readDockerfile, type Source, type Stage, type Step } from './read.ts'
import { rewriteCopy } from './rewrite-copy.ts'
import { rewriteRun } from './rewrite-run.ts'
import { type BaseImage, Scope } from './scope.ts'
import { atLine, Budget, parseList, Refusal, renderList, splitAssignment, splitWords, TOO_LONG } from './words.ts'
import { PREPARED, renderCopy, renderScript, type Writing } from './writing.ts'

/** Engines read lines of at most 64 KiB. */
const LINE_BYTES_MAX = 65_000
const RENDERED_BYTES_MAX = 1024 * 1024
const LINE_BREAK = /[\n\r\v\f\x85]/
/** Only the host knows its architecture, so the first check accepts what would build on one of these. */
const ARCHITECTURES = ['amd64', 'arm64']

export interface Rendering {
  readonly engine: Writing['engine']
  /** The images in the engine, by reference. */
  readonly images: ReadonlyMap<string, BaseImage>
  /** The paths in the folder, if they are known. */
  readonly paths?: readonly string[]
  /** The instruction that follows each `FROM`, and each `LABEL`, which could undo it. */
  readonly mark: string
  /** The last instruction. */
  readonly end: string
}

export interface RenderedDockerfile {
  readonly text: string
  /** The values that the engine gets apart from the text, so that they may have line breaks. */
  readonly args: Readonly<Record<string, string>>
}

/** Writes the Dockerfile for the engine, in instructions that Docker's classic builder and Buildah both have. */
export function renderDockerfile(
  dockerfile: Dockerfile,
  rendering: Rendering,
): Result<RenderedDockerfile, DockerfileProblem> {
  return catchRefusal(() => new Renderer(dockerfile, rendering).render())
}

/** Finds the problems that do not depend on the host, the base images or the folder. */
export function checkDockerfile(
  text: string,
  env: Readonly<Record<string, string>>,
  architectures: readonly string[] = ARCHITECTURES,
): Result<Dockerfile, DockerfileProblem> {
  const results = architectures.map(architecture => {
    const read = readDockerfile(text, env, architecture)
    if (!read.ok) return read
    const images = new Map(read.value.images.map(id => [id, { id }]))
    const rendered = renderDockerfile(read.value, { engine: 'podman', images, mark: '', end: '' })
    return rendered.ok ? read : rendered
  })
  return results.find(({ ok }) => ok) ?? results[0]!
}

export function describeDockerfileProblem({ line, message }: DockerfileProblem): string {
  return `Line ${line} of the Dockerfile: ${message}`
}

class Renderer {
  readonly #dockerfile: Dockerfile
  readonly #rendering: Rendering
  readonly #countMatches: Writing['countMatches']
  readonly #scopes = new Map<Source | undefined, Scope>()
  /** The image at the bottom of each stage. */
  readonly #roots = new Map<Source | undefined, string | undefined>()
  /** The finished stages. A helper stage gets here before the stage that uses it. */
  readonly #lines: string[] = []
  /** The images in which the Dockerfile runs a shell, so that they have one. */
  readonly #shellImages: readonly string[]
  /** The name of a further argument for each computed value that has line breaks. */
  readonly #carriers = new Map<string, string>()
  readonly #budget = new Budget()
  #helpers = 0
  #bytes = 0

  constructor(dockerfile: Dockerfile, rendering: Rendering) {
    this.#dockerfile = dockerfile
    this.#rendering = rendering
    this.#countMatches = rendering.paths === undefined ? () => undefined : createMatchCounter(rendering.paths)
    const { stages } = dockerfile
    for (const { number, base } of stages)
      this.#roots.set(number, typeof base === 'string' ? base : this.#roots.get(base))
    const runsShell = ({ keyword, rest }: Step): boolean => keyword === 'RUN' && parseList(rest) === undefined
    this.#shellImages = stages
      .filter(({ steps }) => steps.some(runsShell))
      .flatMap(({ number }) => this.#roots.get(number) ?? [])
  }

  render(): RenderedDockerfile {
    const { escapeChar, stages, args } = this.#dockerfile
    for (const stage of stages) this.#renderStage(stage, stage === stages.at(-1))
    return {
      text: [`# escape=${escapeChar}`, ...this.#lines, this.#rendering.end, ''].join('\n'),
      args: { ...args, ...Object.fromEntries([...this.#carriers].map(([value, name]) => [name, value])) },
    }
  }

  #renderStage({ number, line, base, steps }: Stage, isLast: boolean): void {
    const { engine, images, mark } = this.#rendering
    const inherited = typeof base === 'string' ? images.get(base) : this.#scopes.get(base)
    const scope = atLine(line, () => new Scope(this.#dockerfile.escapeChar, inherited, this.#budget))
    this.#scopes.set(number, scope)
    const writing: Writing = {
      scope,
      engine,
      nameOf: source => this.#nameOf(source),
      addHelper: lines => this.#addShellHelper(lines),
      countMatches: this.#countMatches,
    }
    const from = `FROM ${base === undefined ? 'scratch' : this.#nameOf(base)} AS ${this.#nameOf(number)}`
    const declare = (): readonly string[] => [...scope.args.keys()].flatMap(name => this.#renderArg(name, scope))
    const lines = [
      ...atLine(line, () => this.#admit([from, mark, ...declare()])),
      ...steps.flatMap(step => atLine(step.line, () => this.#admit(this.#renderStep(step, number, writing)))),
    ]
    // The engines discard what a step writes into a volume, and BuildKit does not. So volumes are declared last.
    if (isLast && scope.volumes.size > 0)
      lines.push(...this.#admit([`VOLUME ${renderList([...scope.volumes].map(path => scope.protect(path)))}`]))
    for (const one of lines) this.#lines.push(one)
  }

  #renderStep(step: Step, stage: number, writing: Writing): readonly string[] {
    const { keyword, rest } = step
    const { scope } = writing
    scope.follow(keyword, rest)
    switch (keyword) {
      case 'ARG':
        return this.#declare(rest, scope)
      case 'RUN':
        return rewriteRun(step, writing)
      case 'ADD':
      case 'COPY':
        return rewriteCopy(step, writing)
      case 'WORKDIR':
        return [...this.#createForUser(rest, stage, scope), `WORKDIR ${rest}`]
      case 'VOLUME':
        return []
      case 'LABEL':
        return [`LABEL ${rest}`, this.#rendering.mark]
      case 'HEALTHCHECK':
        // Waiter checks the health itself, and engines before Docker 25 do not know this flag.
        return [`HEALTHCHECK ${rest.replace(/--start-interval=\S+\s+/, '')}`]
      default:
        return [`${keyword} ${rest}`]
    }
  }

  /** Waiter computes each value, because the engines differ in what a stage inherits and in the platform's variables. */
  #declare(rest: string, scope: Scope): readonly string[] {
    const { args, globals } = this.#dockerfile
    const declared = splitWords(rest, scope.escapeChar).map(splitAssignment)
    // The engines accept any word as a name, such as the # of what looks like a comment.
    return declared
      .filter(([name]) => /^[\w.-]+$/.test(name))
      .flatMap(([name, written]) => {
        const given = Object.hasOwn(args, name) ? args[name] : undefined
        const value = given ?? (written === undefined ? globals.get(name) : scope.expand(written))
        if (value !== undefined) scope.args.set(name, value)
        return this.#renderArg(name, scope)
      })
  }

  #renderArg(name: string, scope: Scope): readonly string[] {
    const value = scope.args.get(name)
    if (value === undefined || Object.hasOwn(this.#dockerfile.args, name)) return [`ARG ${name}`]
    const written = scope.protect(value).replaceAll(`${scope.escapeChar}'`, "'")
    if (!LINE_BREAK.test(value)) return [`ARG ${name}="${written}"`]
    const carrier = this.#carriers.getOrInsertComputed(value, () => `WAITER_VALUE_${this.#carriers.size}`)
    return [`ARG ${carrier}`, `ARG ${name}="$${carrier}"`]
  }

  /** The engines give a new working directory to root, and BuildKit gives it to the user. */
  #createForUser(path: string, stage: number, scope: Scope): readonly string[] {
    // With a name that cannot be written into a line, the folder is left to the engine.
    const user = scope.hasPlainUser ? scope.findUser() : undefined
    if (user === undefined) return []
    if (this.#rendering.engine === 'podman') {
      if (!this.#shellImages.includes(this.#roots.get(stage) ?? '')) return []
      const script = '[ -d "$1" ] || { mkdir -p -- "$1"; chown -- "$2" "$1"; }'
      return ['USER 0:0', renderScript(script, scope.expand(path), user), `USER ${user}`]
    }
    // Docker can copy an empty folder, which needs no shell. With a name alone, it would look for a group of that name.
    const from = this.#addHelper('scratch', [`WORKDIR ${PREPARED}`])
    const chown = /^\d+$|:/.test(user) ? user : `${user}:0`
    return [renderCopy('COPY', { from, chown }, [`${PREPARED}/`, `${path}/`])]
  }

  #addShellHelper(lines: readonly string[]): string {
    // If no image is known to have a shell, the first base image may have one.
    const image = this.#shellImages[0] ?? [...this.#roots.values()].find(root => root !== undefined)
    if (image !== undefined) return this.#addHelper(this.#nameOf(image), ['USER 0:0', 'WORKDIR /', ...lines])
    throw new Refusal(
      'This instruction needs a stage whose image has a shell. Only --chmod with a number works without one, on Podman 4 or later.',
    )
  }

  #addHelper(base: string, lines: readonly string[]): string {
    const name = `waiter-helper-${this.#helpers++}`
    this.#lines.push(...this.#admit([`FROM ${base} AS ${name}`, this.#rendering.mark, ...lines]))
    return name
  }

  /** Stages get new names, so that an engine cannot take a user's name of a stage for the name of a cached image. */
  #nameOf(source: Source): string {
    return typeof source === 'number' ? `waiter-stage-${source}` : this.#rendering.images.get(source)!.id
  }

  /** Every line passes here, so no value can end its line early or continue it into the next. */
  #admit(lines: readonly string[]): readonly string[] {
    for (const line of lines) {
      // A character beyond ASCII takes up to three bytes.
      const bytes = line.length + 2 * (line.match(/[^ -~]/g)?.length ?? 0)
      this.#bytes += bytes
      if (bytes > LINE_BYTES_MAX || this.#bytes > RENDERED_BYTES_MAX) throw new Refusal(TOO_LONG)
      if (LINE_BREAK.test(line) || line.includes('\0') || line.trimEnd().endsWith(this.#dockerfile.escapeChar))
        throw new Refusal('A value in this instruction has a line break or a control character. Remove it.')
    }
    return lines
  }
}
