import type { RequestError } from '@waiter/auth'
import { findTellingLine, withoutTerminalCodes } from '@waiter/base'
import { OUTPUT_FIELDS } from './visible-details.ts'

/** The details of a failed start, arranged for people. */
export interface FailedStart {
  /** The line of the output that names the error. Undefined if there is no output, or the user may not see it. */
  readonly headline: string | undefined
  /** The whole output. It is empty if the headline is all of it. */
  readonly output: readonly string[]
  readonly facts: readonly [label: string, value: string][]
}

/** The page shows these elsewhere. */
const SHOWN_FIELDS = ['cause', 'advice', 'start-progress', 'service-id']

/** Returns undefined for any other error. A request may also time out in the queue while starts fail. */
export function readFailedStart({ errorClass, details = {} }: RequestError): FailedStart | undefined {
  if (errorClass !== 'waiter.DeploymentError' && details['start-output'] === undefined) return undefined
  const lines = [...OUTPUT_FIELDS]
    .flatMap(name => details[name])
    .flatMap(line => (typeof line === 'string' ? withoutTerminalCodes(line) : []))
    .filter(line => line.trim() !== '')
  const facts = Object.entries(details)
    .filter(([name, value]) => value !== null && !OUTPUT_FIELDS.has(name) && !SHOWN_FIELDS.includes(name))
    .map(([name, value]): [string, string] => [labelOf(name), String(value)])
  return { headline: findTellingLine(lines)?.trim(), output: lines.length > 1 ? lines : [], facts }
}

/** Turns `exit-code` into `Exit Code`. */
function labelOf(name: string): string {
  return name.replaceAll('-', ' ').replaceAll(/\b[a-z]/g, letter => letter.toUpperCase())
}
