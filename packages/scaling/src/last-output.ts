import { excerptOutput, findTellingLine } from '@waiter/base'
import type { InstanceFacts } from './instance-facts.ts'

/** The limit on output lines that are shown to users. It fits a typical stack trace and the message above it. */
const LINES_MAX = 20
/** Longer lines are truncated, so that an error response stays readable. */
const LINE_CHARS_MAX = 300

/** Returns the last lines of an instance's stderr, oldest first. */
export function stderrLinesOf({ stderrTail }: InstanceFacts): readonly string[] {
  return lastLines(stderrTail)
}

/** Returns the last lines of an instance's stdout. They are available only if it wrote nothing to stderr. */
export function stdoutLinesOf({ findings }: InstanceFacts): readonly string[] {
  return lastLines(findings?.stdoutTail ?? '')
}

/** Returns the most relevant line of an instance's output. */
export function tellingLineOf(instance: InstanceFacts): string | undefined {
  const stderr = stderrLinesOf(instance)
  return findTellingLine(stderr.length > 0 ? stderr : stdoutLinesOf(instance))
}

function lastLines(text: string): readonly string[] {
  const lines = text.split(/\r?\n/).filter(line => line.trim() !== '')
  if (lines.length === 0) return []
  return excerptOutput(lines.join('\n'), { linesMax: LINES_MAX })
    .split('\n')
    .map(line => line.slice(0, LINE_CHARS_MAX))
}
