import { MS_PER_SECOND } from '@waiter/base'
import { ignoreWaiterError } from '../../errors.ts'
import type { Json, WaiterApi } from '../../http/waiter-api.ts'
import type { Io } from '../../io.ts'
import { ask } from '../../status/status-api.ts'
import { followAll, type Outcome, startVersion, type WaitOptions, type Written } from '../../status/wait.ts'
import { withRetries } from '../retry.ts'
import { findBrokenFrontPage, withdrawBroken } from './broken-front-page.ts'

export interface Rollout extends Written, Pick<WaitOptions, 'waitTimeout' | 'rewrite'> {
  readonly body: Json
  /** True if the token already had this content. */
  readonly isUnchanged: boolean
  /** False for an image, which has no file of settings. */
  readonly hasFolder: boolean
  /** How long to watch the version after it has taken over. */
  readonly watchSecs?: number
}

/** With fewer requests in the last minute, a few seconds of watching cannot show that a version is bad. */
const BUSY_REQUESTS_MIN = 10
const WATCH_SECS = 5
const POLL_MS_MAX = 100

/** Starts the token's version, and follows it until it serves or fails. Prints the progress and the result to stderr. */
export async function rollOut(io: Io, rollout: Rollout, tell: (text: string) => void): Promise<Outcome> {
  const { api, token, waitTimeout, watchSecs, isFirst = false } = rollout
  const etag = await withRetries(tell, () => startAgainIfFailed(rollout, tell))
  // Without traffic or without a new version, watching would show nothing.
  const isWorthWatching = !(rollout.isUnchanged && etag === rollout.etag) && (await isBusy(api, token))
  const observeMs = (watchSecs ?? (isWorthWatching ? WATCH_SECS : 0)) * MS_PER_SECOND
  const options = {
    wait: true,
    pollMsMax: POLL_MS_MAX,
    observeMs,
    watchSecs,
    rewrite: rollout.rewrite,
    ...(waitTimeout !== undefined && { waitTimeout }),
  }
  const mayBeAmended = !isFirst && !rollout.isUnchanged && Object(rollout.body)['auto-keep'] === true
  const served: string[] = []
  const collecting: Io = { ...io, out: line => void served.push(line) }
  const outcomes = await followAll(collecting, [{ api, token, etag, isFirst, mayBeAmended }], options)
  const outcome = outcomes.get(token) as Outcome
  // A request of this user would not reach the owner's service, but start another one.
  const isReachable = outcome.state === 'serving' && outcome['started-for'] === undefined
  const status = isReachable ? await findBrokenFrontPage(rollout) : undefined
  if (status !== undefined) return await withdrawBroken(io, { ...rollout, isFirst, outcome, status })
  for (const line of served) io.err(line)
  return outcome
}

/**
 * Gives a version that failed at an earlier deployment another try, because the user may have repaired a secret or a
 * database since. Returns the etag to follow.
 */
async function startAgainIfFailed(
  { api, token, etag, isUnchanged }: Rollout,
  tell: (text: string) => void,
): Promise<string> {
  const report = await startVersion(api, token)
  if (report.etag !== etag) return etag
  const step = report['release-step']
  // Only the user can tell whether a step with an unknown result may run again.
  if (step?.state === 'unknown') return etag
  if (step?.state === 'failed') {
    // A request may have made the step run for this very write already.
    if (!isUnchanged && step.etag === etag) return etag
    tell(`The release step of version ${report.version} failed earlier. Trying it again.`)
    return (await ask(api, 'POST /token-retry', { token })).etag
  }
  if (report.state === 'withdrawn') {
    tell(`Version ${report.version} was withdrawn earlier. Trying it again.`)
    return (await ask(api, 'POST /token-retry', { token })).etag
  }
  if (isUnchanged && report.state === 'failed' && report.instances === 0) {
    tell(`Version ${report.version} failed earlier. Trying it again.`)
    await ask(api, 'POST /token-restart', { token })
  }
  return etag
}

/** Returns true also if the traffic is unknown. */
async function isBusy(api: WaiterApi, token: string): Promise<boolean> {
  const overview = await ask(api, 'GET /overview', { name: token }).catch(ignoreWaiterError)
  const row = overview?.services[0]
  if (row === undefined) return true
  return (row.requests ?? 0) >= BUSY_REQUESTS_MIN || row['running-requests'] + row['waiting-requests'] > 0
}
