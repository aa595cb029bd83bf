import { err, ok, type Result } from '@waiter/base'

/** One instruction of a Dockerfile, with its continued lines joined. */
export interface Instruction {
  /** The number of its first line. */
  readonly line: number
  /** The keyword in upper case. */
  readonly keyword: string
  readonly rest: string
}

export interface DockerfileLines {
  /** The character that continues a line. */
  readonly escapeChar: string
  readonly instructions: readonly Instruction[]
}

export interface DockerfileProblem {
  readonly line: number
  readonly message: string
}

/** Engines read lines of at most 64 KiB, and a character takes up to three bytes. */
const INSTRUCTION_CHARS_MAX = 20_000
const DIRECTIVE = /^#\s*([a-z]+)\s*=\s*(\S+)\s*$/i
/** The characters at which an engine might split words or lines differently. */
const AMBIGUOUS = /[\0\r\v\f\x85]/

/** Splits a Dockerfile into its instructions. No instruction has a line break, or ends with the escape character. */
export function splitDockerfile(text: string): Result<DockerfileLines, DockerfileProblem> {
  const lines = text.replace(/^\uFEFF/, '').split(/\r?\n/)
  const escapeChar = readEscape(lines)
  const instructions: Instruction[] = []
  for (let at = 0; at < lines.length; at++) {
    if (isSkipped(lines[at]!)) continue
    const line = at + 1
    let joined = ''
    for (; at < lines.length; at++) {
      if (isSkipped(lines[at]!)) continue
      const part = lines[at]!.trimEnd()
      const isContinued = part.endsWith(escapeChar)
      joined += isContinued ? part.slice(0, -1) : part
      if (!isContinued) break
    }
    joined = joined.trim()
    const message = findAmbiguity(joined, escapeChar)
    if (message !== undefined) return err({ line, message })
    const [keyword = ''] = joined.split(/\s/, 1)
    instructions.push({ line, keyword: keyword.toUpperCase(), rest: joined.slice(keyword.length).trim() })
  }
  return ok({ escapeChar, instructions })
}

function isSkipped(line: string): boolean {
  const start = line.trimStart()
  return start === '' || start.startsWith('#')
}

function readEscape(lines: readonly string[]): string {
  for (const line of lines) {
    const [, name, value] = DIRECTIVE.exec(line) ?? []
    if (name === undefined) break
    if (name.toLowerCase() === 'escape' && value === '`') return value
  }
  return '\\'
}

function findAmbiguity(instruction: string, escapeChar: string): string | undefined {
  if (instruction.length > INSTRUCTION_CHARS_MAX)
    return `An instruction may have at most ${INSTRUCTION_CHARS_MAX} characters. Move it into a script.`
  if (AMBIGUOUS.test(instruction)) return 'The instruction contains a control character. Remove it.'
  return instruction.endsWith(escapeChar)
    ? `The instruction ends with ${escapeChar}. Remove it, or put it in quotes.`
    : undefined
}
