import { setTimeout as wait } from 'node:timers/promises'
import { Backoff, type BackoffLimits, MS_PER_SECOND, printable, WaiterError, withoutTerminalCodes } from '@waiter/base'
import type { Deployment, DeploymentReport } from '@waiter/status'
import { EXIT } from '../errors.ts'
import type { WaiterApi } from '../http/waiter-api.ts'
import type { Io } from '../io.ts'
import { type AsMeOptions, describeOwnersService } from '../lookup/owners-service.ts'
import { ask, mayPass } from './status-api.ts'
import { StepOutput } from './step-output.ts'

export interface WaitOptions extends AsMeOptions {
  readonly wait?: boolean
  readonly waitTimeout?: number
  /** Overrides how long a version is watched after it starts to get requests. */
  readonly observeMs?: number
  /** The user's own limit for that. It also holds for a version that is in doubt. */
  readonly watchSecs?: number | undefined
  /** Overrides the longest pause between two calls. */
  readonly pollMsMax?: number
  /** May write the token again after a report. Returns the etag of that write, which is followed from then on. */
  readonly rewrite?: ((report: DeploymentReport) => Promise<string | undefined>) | undefined
}

/** A token write whose rollout the CLI waits for. */
export interface Written {
  readonly api: WaiterApi
  readonly token: string
  readonly etag: string
  /** True if the write created the token, which therefore has no version to roll back to. */
  readonly isFirst?: boolean
  /** True if the token keeps files by itself, and the version before this write may have served beside its start. */
  readonly mayBeAmended?: boolean | undefined
}

export interface Outcome extends Partial<Omit<DeploymentReport, 'state'>> {
  /** `superseded` means that the token was written again. `unknown` means that Waiter refused the status request. */
  readonly state: 'serving' | 'withdrawn' | 'failed' | 'blocked' | 'superseded' | 'timed-out' | 'unknown'
  readonly reason: string
}

const TIMEOUT_S = 300
/** The leader amends a token at once, or not at all if the new version has written the files itself. */
const AMENDMENT_S = 1.5
/** The pause between two calls doubles up to the maximum. */
const POLLING: BackoffLimits = { firstMs: 50, maxMs: 500 }
/**
 * How long the CLI watches a new version after it starts to get requests. Under load, Waiter doubts a bad
 * version within this time.
 */
const OBSERVE_MS = 5_000
/** The CLI watches a version that is in doubt for at most this long. That includes the warm-up of a slow one. */
const DOUBT_MS_MAX = 90_000
/** Every server begins with a closed port, so that is news only after this time. */
const USUAL_START_MS = 10_000
/** The maximum number of deployments that are polled concurrently. */
const PARALLEL_MAX = 16

export function wantsWait({ wait, waitTimeout }: WaitOptions): boolean {
  return wait === true || waitTimeout !== undefined
}

/**
 * Yields responses until the timeout. Transient errors, such as an election, are reported and skipped.
 *
 * @param renewsTimeout returns true for a response from which the timeout counts anew
 */
export async function* poll<Answer>(
  read: () => Promise<Answer>,
  tell: (text: string) => void,
  { waitTimeout = TIMEOUT_S, pollMsMax = POLLING.maxMs }: WaitOptions,
  renewsTimeout?: (answer: Answer) => boolean,
): AsyncGenerator<Answer> {
  let deadlineMs = performance.now() + waitTimeout * MS_PER_SECOND
  const backoff = new Backoff({ ...POLLING, maxMs: pollMsMax }, Math.random)
  while (performance.now() < deadlineMs) {
    try {
      const answer = await read()
      if (renewsTimeout?.(answer)) deadlineMs = performance.now() + waitTimeout * MS_PER_SECOND
      yield answer
    } catch (error) {
      if (!mayPass(error)) throw error
      tell(error.message)
    }
    await wait(backoff.nextMs())
  }
}

/** Returns true while the default time-out does not run, because the job of a single instance has its own limit. */
export function isJobAwaited(deployment: Deployment | null, { waitTimeout }: WaitOptions): boolean {
  return deployment?.['awaits-job'] === true && waitTimeout === undefined
}

/** Returns a function that prints progress and skips consecutive duplicate lines. */
export function progressOf(io: Io, token: string): (text: string) => void {
  let last = ''
  return text => {
    if (text !== last) io.err(`${token}: ${text}`)
    last = text
  }
}

/** Waits for the rollout of one write if the options request it, and returns the exit code. */
export async function waitIfWanted(io: Io, written: Written, options: WaitOptions): Promise<number> {
  const outcomes = await followAll(io, [written], options)
  return areServing(outcomes) ? EXIT.ok : EXIT.failed
}

export function areServing(outcomes: ReadonlyMap<string, Outcome>): boolean {
  return [...outcomes.values()].every(({ state }) => state === 'serving')
}

/** Waits for the rollouts of writes if the options request it. Prints each result, and returns the results by token. */
export async function followAll(
  io: Io,
  writes: readonly Written[],
  options: WaitOptions,
): Promise<ReadonlyMap<string, Outcome>> {
  const outcomes = new Map<string, Outcome>()
  const queue = writes.values()
  const work = async (): Promise<void> => {
    for (const written of queue) {
      const outcome = await followAmended(io, written, options).catch((error: unknown): Outcome => {
        if (!(error instanceof WaiterError)) throw error
        return { state: 'unknown', reason: error.message }
      })
      outcomes.set(written.token, outcome)
      if (outcome.state !== 'serving') io.err(describeFailure(written, outcome))
      else {
        io.out(printable(`Version ${outcome.version} of ${written.token} serves. ${outcome.reason}`))
        for (const note of outcome.elsewhere ?? []) io.err(printable(`${written.token}: ${note}`))
      }
    }
  }
  if (wantsWait(options)) await Promise.all(Array.from({ length: PARALLEL_MAX }, work))
  return outcomes
}

/** Starts the latest version of a token unless it runs, and returns how far it has come. */
export async function startVersion(
  api: WaiterApi,
  token: string,
  options: AsMeOptions = {},
  query: Readonly<Record<string, string>> = {},
): Promise<DeploymentReport> {
  return await ask(api, 'POST /token-deploy', { token, ...query, 'for-owner': options.asMe ? undefined : 'true' })
}

/** Yields the reports of a deployment, and prints the output of its release step. A step or a job has its own time limit. */
async function* pollDeployment(
  io: Io,
  { api, token, etag }: Written,
  tell: (text: string) => void,
  options: WaitOptions,
): AsyncGenerator<DeploymentReport> {
  const output = new StepOutput(api, { token }, line => io.err(`  | ${line}`.trimEnd()))
  let hasSeenRunning = false
  let shown: string | undefined
  let owner: string | undefined
  // Without `knows-doubt`, a router of 0.6.0 reports a version in doubt as starting.
  const read = () => startVersion(api, token, options, { 'knows-doubt': 'true' })
  const hasOwnLimit = (report: DeploymentReport): boolean =>
    report['is-step-running'] === true || isJobAwaited(report, options)
  for await (const report of poll(read, tell, options, hasOwnLimit)) {
    if (owner === undefined && report['started-for'] !== undefined) {
      owner = report['started-for']
      io.err(`waiter: ${describeOwnersService(token, owner)}`)
    }
    const step = report['release-step']
    hasSeenRunning ||= step?.state === 'running'
    // A step that had succeeded before this write is no news.
    const isNews = hasSeenRunning || step?.etag === etag || step?.state === 'failed'
    const isReadable = step !== undefined && step.state !== 'dismissed' && step.state !== 'unreachable'
    if (report.etag === etag && isNews && isReadable && shown !== step.task) {
      await output.tryToRead()
      if (step.state !== 'running') {
        output.end()
        shown = step.task
      }
    }
    yield report
  }
}

/** If the old version has written its first data until the end, the write is complete only with the leader's amendment. */
async function followAmended(io: Io, written: Written, options: WaitOptions): Promise<Outcome> {
  const { api, token, mayBeAmended } = written
  const outcome = await follow(io, written, options)
  const { state, etag = written.etag } = outcome
  if (state !== 'serving' || !mayBeAmended) return outcome
  const look = await ask(api, 'POST /temporary-files', { token }).catch(() => undefined)
  const isAwaited = look?.notice?.places.some(({ when }) => when === 'serving')
  const read = () => startVersion(api, token, options)
  for await (const report of poll(read, progressOf(io, token), { waitTimeout: AMENDMENT_S })) {
    if (report.amends?.includes(etag)) return await follow(io, { ...written, etag }, options)
    if (!isAwaited) break
  }
  return outcome
}

async function follow(io: Io, written: Written, options: WaitOptions): Promise<Outcome> {
  const { token } = written
  let { etag } = written
  const tell = progressOf(io, token)
  const beganAtMs = performance.now()
  let observedSinceMs: number | undefined
  let outcome: Outcome = { state: 'timed-out', reason: 'Waiter did not answer.' }
  for await (const report of pollDeployment(io, written, tell, options)) {
    const { state, version, reason } = report
    if (report.amends?.includes(etag)) {
      etag = report.etag
      tell(`The application has written data, so the token now keeps ${report.keep?.join(', ')}.`)
    }
    if (report.etag !== etag) return { state: 'superseded', reason: `The token has version ${version} now.` }
    etag = (await options.rewrite?.(report)) ?? etag
    if (report.etag !== etag) continue
    // The version was serving and has since been scaled to zero, which counts as success.
    if (state === 'idle' && outcome.state === 'serving') break
    if (state === 'idle' || state === 'starting') {
      observedSinceMs = undefined
      outcome = { ...report, state: 'timed-out' }
      if (isStartNews(report, performance.now() - beganAtMs)) tell(`Version ${version} is starting. ${reason}`)
      continue
    }
    outcome = { ...report, state: state === 'probation' ? 'serving' : state }
    // Keep watching a version that is on probation or whose requests fail, because Waiter may be about to roll it back.
    const mayChange = state === 'probation' || (state === 'failed' && report.instances > 0)
    const watch = planWatch(report, options)
    observedSinceMs ??= performance.now()
    if (!mayChange || performance.now() >= observedSinceMs + watch.ms) break
    tell(`Version ${version} gets the requests. ${watch.text}`)
  }
  return outcome
}

function isStartNews({ state, symptom }: DeploymentReport, waitedMs: number): boolean {
  return state === 'starting' && (symptom !== 'closed-port' || waitedMs >= USUAL_START_MS)
}

function planWatch({ doubt }: DeploymentReport, options: WaitOptions): { ms: number; text: string } {
  const { observeMs = OBSERVE_MS, watchSecs } = options
  if (doubt !== undefined && watchSecs === undefined) return { ms: DOUBT_MS_MAX, text: doubt }
  return { ms: observeMs, text: `Watching it for ${observeMs / MS_PER_SECOND} s.` }
}

const FAILURES = {
  withdrawn: 'was withdrawn',
  failed: 'fails',
  blocked: 'gets no requests',
  superseded: 'was replaced by another write',
  'timed-out': 'did not serve before the time-out (--wait-timeout)',
  unknown: 'was written, but its result is unknown',
}

function describeFailure(
  { token, isFirst }: Written,
  { state, version, reason, instead, advice, output = [], 'release-step': step }: Outcome,
): string {
  return [
    `waiter: ${version ? `Version ${version}` : 'The new version'} of ${token} ${FAILURES[state as keyof typeof FAILURES]}. ${reason}`,
    ...output.map(line => `  | ${withoutTerminalCodes(line)}`),
    output.length > 0 && `All its output: waiter logs ${token} --since 1h`,
    advice,
    instead ? `Version ${instead} serves instead.` : state === 'failed' && 'No other version serves.',
    (state === 'withdrawn' || step?.state === 'failed') &&
      !advice?.includes('waiter retry ') &&
      `To try it again: waiter retry ${token} --wait`,
    state === 'failed' && isFirst !== true && `If an earlier version worked: waiter rollback ${token}`,
  ]
    .filter(Boolean)
    .join('\n')
}
