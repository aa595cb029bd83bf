import { err, ok, type Result } from '@waiter/base'
import { Budget, expand, parseList, splitWords } from './words.ts'

export interface HereDocument {
  /** The word that announces it, such as `<<-"EOF"`. */
  readonly word: string
  readonly name: string
  /** Its lines, each with a line break. After `<<-`, they have lost their leading tabs. */
  readonly content: string
  /** Whether its name has quotes, so that variables stay as they are written. */
  readonly isLiteral: boolean
}

/** One instruction of a Dockerfile, with its continued lines joined. */
export interface Instruction {
  /** The number of its first line. */
  readonly line: number
  /** The keyword in upper case. */
  readonly keyword: string
  readonly rest: string
  readonly documents: readonly HereDocument[]
}

export interface DockerfileLines {
  /** The character that continues a line. */
  readonly escapeChar: string
  readonly instructions: readonly Instruction[]
}

export interface DockerfileProblem {
  readonly line: number
  readonly message: string
  /** Whether a value for an `ARG` could remove the problem. */
  readonly needsValue?: boolean
}

/** Engines read lines of at most 64 KiB, and a character takes up to three bytes. */
const INSTRUCTION_CHARS_MAX = 20_000
/** Each here-document of a `COPY` repeats its flags and its target. */
const DOCUMENTS_MAX = 64
const DIRECTIVE = /^#\s*([a-z]+)\s*=\s*(\S+)\s*$/i
/** The characters at which an engine might split words or lines differently. */
const AMBIGUOUS = /[\0\r\v\f\x85]/
const OPENING = /^\d*<<(-?)\s*(["'A-Za-z_\\][^<]*)$/
/** Finds parentheses, `<<`, and the escaped or quoted text in which those mean nothing. */
const SHELL_SIGNS = /\\.|"(?:\\.|[^"\\])*"|'[^']*'|\(\(?|\)|<</g

/** Splits a Dockerfile into its instructions. No instruction has a line break, or ends with the escape character. */
export function splitDockerfile(text: string): Result<DockerfileLines, DockerfileProblem> {
  const lines = text.replace(/^\uFEFF/, '').split(/\r?\n/)
  const escapeChar = readEscape(lines)
  const instructions: Instruction[] = []
  const unread = lines.entries()
  for (const [at, first] of unread) {
    if (isSkipped(first)) continue
    const line = at + 1
    const joined = joinContinued(first, unread, escapeChar)
    const message = findAmbiguity(joined, escapeChar)
    if (message !== undefined) return err({ line, message })
    const [written = ''] = joined.split(/\s/, 1)
    const [keyword, rest] = [written.toUpperCase(), joined.slice(written.length).trim()]
    const documents: HereDocument[] = []
    const openings = findOpenings(keyword, rest)
    if (openings.length > DOCUMENTS_MAX)
      return err({ line, message: `An instruction may have at most ${DOCUMENTS_MAX} here-documents.` })
    for (const word of openings) {
      const document = readDocument(word, unread)
      if (document === undefined) return err({ line, message: 'The here-document has no line that ends it.' })
      documents.push(document)
    }
    instructions.push({ line, keyword, rest, documents })
  }
  return ok({ escapeChar, instructions })
}

type Unread = Iterable<readonly [number, string]> & Iterator<readonly [number, string], undefined>

function joinContinued(first: string, unread: Unread, escapeChar: string): string {
  let joined = ''
  for (let line: string | undefined = first; line !== undefined; line = unread.next().value?.[1]) {
    if (isSkipped(line)) continue
    const part = line.trimEnd()
    if (!part.endsWith(escapeChar)) return (joined + part).trim()
    joined += part.slice(0, -1)
  }
  return joined.trim()
}

function findOpenings(keyword: string, rest: string): readonly string[] {
  if (!['RUN', 'COPY', 'ADD'].includes(keyword) || !rest.includes('<<') || parseList(rest) !== undefined) return []
  return splitWords(withoutShifts(rest), '\\')
    .map((word, at, words) => (/^\d*<<-?$/.test(word) ? `${word} ${words[at + 1] ?? ''}` : word))
    .filter(word => OPENING.test(word))
}

/** Within `(( … ))`, the shell takes `<<` for a shift of bits. */
function withoutShifts(command: string): string {
  let depth = 0
  return command.replaceAll(SHELL_SIGNS, sign => {
    if (sign === '((' || (sign === '(' && depth > 0)) depth += sign.length
    else if (sign === ')' && depth > 0) depth--
    return sign === '<<' && depth > 0 ? '' : sign
  })
}

function readDocument(word: string, unread: Unread): HereDocument | undefined {
  const [, dash, written = ''] = OPENING.exec(word) ?? []
  const name = expand(written, { variables: new Map(), escapeChar: '\\', budget: new Budget() })
  let content = ''
  for (const [, whole] of unread) {
    const line = dash === '' ? whole : whole.replace(/^\t+/, '')
    if (line === name) return { word, name, content, isLiteral: name !== written }
    content += `${line}\n`
  }
  return undefined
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
