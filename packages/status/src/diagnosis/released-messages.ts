// Releases 0.1.0 to 0.3.0 send and store messages without their causes. This file recovers the causes, and is the only
// one that reads Waiter's own sentences. The patterns match what those releases wrote, so they never change.
import type { EndCause, Obstacle, Symptom } from '@waiter/services'
import type { Fault, TroubleFacts } from './facts.ts'
import { faultOfObstacle } from './faults.ts'

const EXITED = /^Exited with code \d+$/
const KILLED = /^Killed by signal (SIG[A-Z0-9]{2,9})(?:$|\.)/
const FAILED_CHECKS = /^Failed \d+ health check/

/** Adds the cause to the record of an instance that ended under a released version. */
export function withEndCause<Instance extends { readonly message: string | null; readonly endCause?: EndCause }>(
  record: Instance,
): Instance {
  const endCause = record.endCause === undefined && record.message ? recognizeEnd(record.message) : undefined
  return endCause === undefined ? record : { ...record, endCause }
}

function recognizeEnd(message: string): EndCause | undefined {
  if (EXITED.test(message)) return { kind: 'exit' }
  if (FAILED_CHECKS.test(message)) return { kind: 'health-checks' }
  const signal = KILLED.exec(message)?.[1]
  return signal === undefined ? undefined : { kind: 'signal', signal }
}

/** The first match wins. A group captures the advice that the text ends with. */
const OBSTACLES: readonly (readonly [pattern: RegExp, cause: string])[] = [
  [/^The single instance may still run .*?\. (If .*)/s, 'single-instance-lock'],
  [/^The data directory of .*?\. ([A-Z].*)/s, 'data-unavailable'],
  [/^These secrets of .*?\. (Add .*)/s, 'secrets-unavailable'],
  [/^The service can never fit: .*?\. (Lower .*)/s, 'too-large'],
  [/^No host has memory .*?\. (To allow .*)/s, 'hosts-full'],
  [/^Only \d+ of \d+ ports are free .*?\. (Widen .*)/s, 'no-ports'],
  [/^Cannot reach the container engine at .*?\. (Start .*)/s, 'engine-unreachable'],
  [/^The quota of /, 'quota'],
  [/^The cluster is full /, 'cluster-full'],
  [/container engine at /, 'engine-unreachable'],
  [/^Platform \S+ is unreachable/, 'platform-unreachable'],
  [/^The platform (?:is full|has run out)/, 'platform-full'],
  [/^(?:ErrImage|ImagePull|InvalidImage)/, 'image-pull-failed'],
  [/^Unschedulable|^Marathon finds no/, 'unschedulable'],
]

/**
 * Recovers an obstacle from its text.
 *
 * @param error the deployment error that a host has sent with the text, which often describes the same obstacle
 */
export function recognizeObstacle(
  text: string,
  error?: { readonly code: string; readonly message: string } | null,
): Obstacle {
  const obstacle = matchObstacle(text)
  if (obstacle.advice !== undefined || !error || !text.startsWith(error.message)) return obstacle
  return { cause: error.code, message: error.message, advice: text.slice(error.message.length + 1) }
}

function matchObstacle(text: string): Obstacle {
  for (const [pattern, cause] of OBSTACLES) {
    const match = pattern.exec(text)
    if (match === null) continue
    const [, advice] = match
    return advice === undefined
      ? { cause, message: text }
      : { cause, message: text.slice(0, -advice.length - 1), advice }
  }
  return { cause: 'start-refused', message: text }
}

/** A fault as a released leader describes it. */
export interface ReleasedFault {
  readonly kind?: string | undefined
  readonly text: string
  readonly advice?: string | undefined
  /** The resources that the platform has run out of. */
  readonly lacks?: readonly string[] | undefined
}

export function recognizeFault({ kind, text, advice, lacks }: ReleasedFault): Fault {
  const obstacle = matchObstacle(text)
  if (obstacle.advice !== undefined) return faultOfObstacle(obstacle)
  return kind === undefined ? faultOfObstacle({ ...obstacle, advice }, lacks) : { kind, text, advice }
}

/** Adds the causes to the facts that a leader of release 0.3.0 has sent. Other facts are returned as they are. */
export function withCauses(facts: TroubleFacts): TroubleFacts {
  if (facts.hasCauses) return facts
  const { obstacle, lastRefusal } = facts
  return {
    ...facts,
    hasCauses: true,
    obstacle: obstacle && recognizeFault(obstacle),
    lastRefusal: lastRefusal && {
      ...lastRefusal,
      obstacle: lastRefusal.obstacle && recognizeFault(lastRefusal.obstacle),
    },
  }
}

const SYMPTOM_PATTERNS: readonly (readonly [pattern: RegExp, symptom: Symptom])[] = [
  [/answered 400/, 'bad-request'],
  [/answered 404.* is the default of health-check-url/, 'no-health-page'],
  [/on port \d+ answered 4\d\d/, 'client-error'],
  [/not on \$PORT/, 'other-port'],
  [/\$PORT|env\.PORT|listen|ECONNREFUSED/, 'closed-port'],
]

/** Returns the symptom of a deployment's report. A report from a released router or leader has no such field. */
export function symptomOf(report: {
  readonly symptom?: Symptom | null | undefined
  readonly reason: string
  readonly advice?: string | null | undefined
}): Symptom | null {
  if (report.symptom !== undefined) return report.symptom
  const text = `${report.reason} ${report.advice}`
  return SYMPTOM_PATTERNS.find(([pattern]) => pattern.test(text))?.[1] ?? null
}

/** Returns true if a released router's 404 means that its API lacks the path, and not that an object is missing. */
export function saysUnknownPath(message: string): boolean {
  return message.endsWith(': Not found')
}

/** Returns true if a released control node has refused a call because the caller has another cluster secret. */
export function saysWrongSecret(message: string): boolean {
  return message.includes('wrong cluster secret')
}

/** Returns how far the clock of a node is ahead of the caller's, if this is its refusal of that clock. */
export function recognizeSkewMs(message: string): number | undefined {
  const [, seconds, direction] = /that of the calling host is (\d+) s (behind|ahead of) /.exec(message) ?? []
  // The text is rounded, but only more than a minute is refused.
  return seconds === undefined ? undefined : (Number(seconds) * 1_000 + 1) * (direction === 'behind' ? 1 : -1)
}
