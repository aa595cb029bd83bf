import { utf8Length } from './utf8-length.ts'

/** The size of an excerpt of a program's output. */
export interface ExcerptLimits {
  readonly linesMax: number
  /** In UTF-8, with the line feeds. */
  readonly bytesMax?: number
}

/** Replaces the lines that an excerpt leaves out. */
const GAP = '…'
/** An excerpt cuts longer lines, so that one line cannot displace all others. */
const LINE_CHARS_MAX = 300
/** A chain of causes, or a supervisor such as Gunicorn, reports one failure in several lines. */
const HEADLINES_MAX = 3
/** An error that is followed by more ordinary lines than this did not end the program. */
const LINES_AFTER_ERROR_MAX = 30

/** Matches the line with which a runtime reports an uncaught error. */
const HEADLINES = [
  // Node, Python and Java name the class of the error: `TypeError: x`, `Error [ERR_X]: x`, `Caused by: a.b.CException`.
  /^(?:Uncaught |\s*\[cause\]: )?[\w$.]*(?:Error|Exception)(?: \[\w+\])?(?::|$)/,
  /^(?:Exception in thread "|Caused by: )/,
  // A Python exception may have any name, but one from a library has its module in front.
  /^(?:[a-z_]\w*\.)+[A-Z]\w*: /,
  // Go and Rust.
  /^(?:panic: |fatal error: |thread '.*' .*panicked at )/,
  // Ruby: `app.rb:3:in 'main': message (NameError)`. A message of several lines has the class in its first line.
  /^\S.*:\d+:in [`'].*': .*\([A-Z][\w:]*\)$/,
  // PHP.
  /^(?:\[[^\]]*\] )?(?:PHP )?(?:Fatal|Parse) error: /,
]
/** Matches the lines of a stack trace: indented ones, PHP's `#0 …`, and Go's goroutines and calls. */
const FRAME = /^(?:\s|$|#\d+ |goroutine \d+ |created by |[\w./*()[\]-]+\(.*\)$)/
/** Matches the file and line that Node prints above a syntax error, whose frames name only Node's own files. */
const NODE_PLACE = /^(?:file:\/\/)?\/.+:\d+$/
/** The source line, a marker and an empty line stand between the place and the error. */
const PLACE_LINES_ABOVE = 4
/** npm announces its own updates after the output of a failed script. */
const NPM_NOTICE = /^npm notice\b.*\n?/gm
/** Matches colours, moves of the cursor, links and titles, also if the end of the line has cut them off. */
const TERMINAL_CODE = /\u001b(?:\[[0-?]*[ -/]*(?:[@-~]|$)|\][^\u0007\u001b]*(?:\u0007|\u001b\\|$)|\(B|$)/g
/** Matches a line that reports an error, in the wording of common languages and shells. */
const ERROR_LINE = /error|exception|fatal|panic|cannot|can't|could not|denied|in use|not found|no such|failed/i
/** Matches the lines of a stack trace, and the error properties that Node prints below one. */
const TRACE_LINE = /^\s+(?:at\s|[\w$]+: |File ")|^\s*(?:[{}\]^]|\[\s*$)|^Emitted 'error' event|^Node\.js v\d/

/** Returns a line of a program's output without the codes that were meant for a terminal. */
export function withoutTerminalCodes(line: string): string {
  return line.replace(TERMINAL_CODE, '')
}

/** Returns the most relevant output line: the last uncaught error, else the last complaint, else the last line. */
export function findTellingLine(lines: readonly string[]): string | undefined {
  return (
    lines.findLast(isErrorHeadline) ??
    lines.findLast(line => ERROR_LINE.test(line) && !TRACE_LINE.test(line)) ??
    lines.at(-1)
  )
}

/** Returns true if a runtime reports an uncaught error with this line. */
function isErrorHeadline(line: string): boolean {
  // Keep both ends of a long line, because Ruby names the error at the end.
  const ends = line.length > 2 * LINE_CHARS_MAX ? line.slice(0, LINE_CHARS_MAX) + line.slice(-LINE_CHARS_MAX) : line
  const plain = withoutTerminalCodes(ends).trimEnd()
  return HEADLINES.some(pattern => pattern.test(plain))
}

/**
 * Returns the end of a failed program's output. Most runtimes print the error above its stack trace, so the end alone
 * may have only frames. The excerpt then begins with the error, and `…` marks the lines that are left out.
 */
export function excerptOutput(output: string, { linesMax, bytesMax = Infinity }: ExcerptLimits): string {
  const lines = output.replace(NPM_NOTICE, '').trimEnd().split('\n')
  const tail = keepLastBytes(lines.slice(-linesMax).join('\n'), bytesMax)
  const headlines = findHeadlines(lines)
  const essential = [...headlines, ...headlines.flatMap(index => findSyntaxErrorPlace(lines, index))]
  if (essential.every(index => tail.includes(lines[index] as string))) return tail
  // The line after a headline continues its message, or is the frame in which the error arose.
  const wanted = [...essential, lines.length - 1, ...headlines.map(index => index + 1)]
  const fits = (indexes: ReadonlySet<number>): boolean => {
    const excerpt = render(lines, indexes)
    return excerpt.length <= linesMax && utf8Length(excerpt.join('\n')) <= bytesMax
  }
  let kept: ReadonlySet<number> = new Set()
  const keep = (index: number): boolean => {
    const more = new Set([...kept, index])
    if (fits(more)) kept = more
    return kept === more
  }
  for (const index of wanted) if (index < lines.length) keep(index)
  for (let index = lines.length - 1; index >= 0; index--) if (!keep(index)) break
  return render(lines, kept).join('\n')
}

/** Returns the indexes of the different headlines of the last failure, the last one first. */
function findHeadlines(lines: readonly string[]): readonly number[] {
  const found = new Map<string, number>()
  let ordinary = 0
  for (let index = lines.length - 1; index >= 0; index--) {
    const line = lines[index] as string
    if (!isErrorHeadline(line)) ordinary += FRAME.test(withoutTerminalCodes(line.slice(0, LINE_CHARS_MAX))) ? 0 : 1
    else if (!found.has(line)) found.set(line, index)
    if (found.size === HEADLINES_MAX || ordinary > LINES_AFTER_ERROR_MAX) break
  }
  return [...found.values()]
}

/** Returns the index of the line that locates a syntax error of Node, or nothing for any other headline. */
function findSyntaxErrorPlace(lines: readonly string[], headline: number): readonly number[] {
  if (!lines[headline]?.includes('SyntaxError')) return []
  const first = Math.max(0, headline - PLACE_LINES_ABOVE)
  const at = lines.slice(first, headline).findIndex(line => NODE_PLACE.test(shorten(line)))
  return at < 0 ? [] : [first + at]
}

function render(lines: readonly string[], indexes: ReadonlySet<number>): readonly string[] {
  const shown = [...indexes]
    .sort((a, b) => a - b)
    .flatMap((index, at) => {
      const line = shorten(lines[index] as string)
      return at === 0 || indexes.has(index - 1) ? [line] : [GAP, line]
    })
  // An excerpt of an excerpt may have two gaps in a row.
  return shown.filter((line, at) => line !== GAP || shown[at - 1] !== GAP)
}

/** Cuts the middle out of a long line, so that it is still recognised as a headline. */
function shorten(line: string): string {
  if (line.length <= LINE_CHARS_MAX) return line
  const endChars = LINE_CHARS_MAX / 5
  return `${line.slice(0, LINE_CHARS_MAX - endChars - GAP.length)}${GAP}${line.slice(-endChars)}`.toWellFormed()
}

function keepLastBytes(text: string, bytesMax: number): string {
  // A character takes at least as many bytes as code units, so nothing before this slice can fit.
  const characters = [...text.slice(-bytesMax)]
  let excess = utf8Length(characters.join('')) - bytesMax
  let first = 0
  while (excess > 0) excess -= utf8Length(characters[first++] as string)
  return characters.slice(first).join('')
}
