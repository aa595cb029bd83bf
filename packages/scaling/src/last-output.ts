import type { InstanceFacts } from './instance-facts.ts'

/** Lines of output that are shown to users. Stack traces of common languages fit, with the message above them. */
const LINES_MAX = 20
/** Longer lines are cut, so that an answer stays readable. */
const LINE_CHARS_MAX = 300
/** A line that names an error, as common languages and shells write it. */
const ERROR_LINE = /error|exception|fatal|panic|cannot|can't|could not|denied|in use|not found|no such|failed/i
/** Lines of a stack trace, and the facts that Node prints below one. */
const TRACE_LINE = /^\s+(?:at\s|[\w$]+: |File ")|^\s*[{}[\]^]|^Emitted 'error' event|^Node\.js v\d/

/** The last lines of an instance's stderr, oldest first. */
export function stderrLinesOf({ stderrTail }: InstanceFacts): readonly string[] {
  return lastLines(stderrTail)
}

/** The last lines of its stdout, which are known when it wrote nothing to stderr. */
export function stdoutLinesOf({ findings }: InstanceFacts): readonly string[] {
  return lastLines(findings?.stdoutTail ?? '')
}

/** Returns the most relevant output line: the last one that names an error, or else the last one. */
export function tellingLineOf(instance: InstanceFacts): string | undefined {
  const stderr = stderrLinesOf(instance)
  const lines = stderr.length > 0 ? stderr : stdoutLinesOf(instance)
  return lines.findLast(line => ERROR_LINE.test(line) && !TRACE_LINE.test(line)) ?? lines.at(-1)
}

function lastLines(text: string): readonly string[] {
  const lines = text.split(/\r?\n/).filter(line => line.trim() !== '')
  return lines.slice(-LINES_MAX).map(line => line.slice(0, LINE_CHARS_MAX))
}
