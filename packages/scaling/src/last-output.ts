import { excerptOutput, isErrorHeadline } from '@waiter/base'
import type { InstanceFacts } from './instance-facts.ts'

/** The limit on output lines that are shown to users. It fits a typical stack trace and the message above it. */
const LINES_MAX = 20
/** Longer lines are truncated, so that an error response stays readable. */
const LINE_CHARS_MAX = 300
/** Matches a line that reports an error, in the wording of common languages and shells. */
const ERROR_LINE = /error|exception|fatal|panic|cannot|can't|could not|denied|in use|not found|no such|failed/i
/** Matches the lines of a stack trace, and the error properties that Node prints below one. */
const TRACE_LINE = /^\s+(?:at\s|[\w$]+: |File ")|^\s*[{}[\]^]|^Emitted 'error' event|^Node\.js v\d/

/** Returns the last lines of an instance's stderr, oldest first. */
export function stderrLinesOf({ stderrTail }: InstanceFacts): readonly string[] {
  return lastLines(stderrTail)
}

/** Returns the last lines of an instance's stdout. They are available only if it wrote nothing to stderr. */
export function stdoutLinesOf({ findings }: InstanceFacts): readonly string[] {
  return lastLines(findings?.stdoutTail ?? '')
}

/** Returns the most relevant output line: the last uncaught error, else the last complaint, else the last line. */
export function tellingLineOf(instance: InstanceFacts): string | undefined {
  const stderr = stderrLinesOf(instance)
  const lines = stderr.length > 0 ? stderr : stdoutLinesOf(instance)
  return (
    lines.findLast(isErrorHeadline) ??
    lines.findLast(line => ERROR_LINE.test(line) && !TRACE_LINE.test(line)) ??
    lines.at(-1)
  )
}

function lastLines(text: string): readonly string[] {
  const lines = text.split(/\r?\n/).filter(line => line.trim() !== '')
  if (lines.length === 0) return []
  return excerptOutput(lines.join('\n'), { linesMax: LINES_MAX })
    .split('\n')
    .map(line => line.slice(0, LINE_CHARS_MAX))
}
