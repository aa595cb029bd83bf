// A release step is a command that must succeed before the first instance of a version, such as a migration.
import { md5, quoteWord } from '@waiter/base'
import {
  keptWritesOf,
  type PreviousToken,
  type RolloutRecord,
  type ServiceDescription,
  type TokenRecord,
  writesOf,
} from '@waiter/services'

export interface ReleaseStep {
  /** Identifies the code and the command. Versions that differ only in other parameters share a step. */
  readonly key: string
  readonly command: string
  /** True for a Procfile's line that is part of `cmd`. It runs on each host, and each host keeps its own files. */
  readonly isOnEachHost: boolean
}

/** The file that a line in `cmd` leaves beside the code when it has succeeded. */
export const RELEASE_LINE_MARK = '.release-done'
/** Runs the line in `$0` unless it has succeeded in this directory. Stored tokens contain this text, so it is fixed. */
const ONCE = `flock .release-lock sh -c 'test -e ${RELEASE_LINE_MARK} || { sh -c "$0" && touch ${RELEASE_LINE_MARK}; }' `
const BEFORE_ONCE = /^(?:export PATH="[^"]*"; )?$/
const AFTER_ONCE = /^(?:[\w./@=:+-]+|'[^']*'(?:\\''[^']*')*)(?= \|\| exit; )/

/** Returns a `cmd` that runs a Procfile's `release` line before the server, for a token without `release-cmd`. */
export function embedReleaseLine(line: string, server: string): string {
  return `${ONCE}${quoteWord(line)} || exit; ${server}`
}

/** Returns the step of a token's write or of a service's core description, if it has one. */
export function releaseStepOf(description: ServiceDescription): ReleaseStep | undefined {
  const { release, image, version, cmd, 'release-cmd': own } = description
  const command = own ?? (release === undefined ? undefined : findEmbeddedLine(cmd ?? ''))
  if (command === undefined) return undefined
  return { key: md5(JSON.stringify([release ?? version, image, command])), command, isOnEachHost: own === undefined }
}

/** Returns the part of `cmd` that ends with the embedded line. */
function findEmbeddedLine(cmd: string): string | undefined {
  const start = cmd.indexOf(ONCE)
  if (start < 0 || !BEFORE_ONCE.test(cmd.slice(0, start))) return undefined
  const line = AFTER_ONCE.exec(cmd.slice(start + ONCE.length))?.[0]
  return line && cmd.slice(0, start + ONCE.length + line.length)
}

/** Lists the steps of the versions to which a token can return, and of its tagged ones. */
export function listStepKeys(token: TokenRecord | undefined, rollout: RolloutRecord | undefined): ReadonlySet<string> {
  const recorded = [rollout?.fallback?.token, ...(rollout?.withdrawn.map(({ write }) => write) ?? [])]
  return new Set([...keptWritesOf(token), ...recorded].flatMap(write => (write && releaseStepOf(write)?.key) ?? []))
}

/** Returns true if a version with this step has served, or if the token's latest write has returned to it or kept it. */
export function mayHaveRunUnrecorded(
  key: string,
  token: PreviousToken | undefined,
  rollout: RolloutRecord | undefined,
): boolean {
  const hasStep = (write: PreviousToken | undefined): boolean => (write && releaseStepOf(write)?.key) === key
  if ([rollout?.latest, rollout?.fallback].some(version => version?.isGood && hasStep(version.token))) return true
  return hasStep(token) && writesOf(token).slice(1).some(hasStep)
}
