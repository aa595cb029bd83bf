import { setTimeout as wait } from 'node:timers/promises'
import { MS_PER_SECOND, printable, quoteWord } from '@waiter/base'
import { joinVersionName } from '@waiter/services'
import type { StepReport, TagEntry } from '@waiter/status'
import { cliError, EXIT, isNotFound } from '../../errors.ts'
import { explainFailure, hasTimedOut, isAnswered } from '../../http/ping-answer.ts'
import { CALL_MS_MAX, type Json, numberOf, objectOf, textOf } from '../../http/waiter-api.ts'
import { nameAddress } from '../../output/address.ts'
import { mayPass } from '../../status/status-api.ts'
import { StepOutput } from '../../status/step-output.ts'
import type { Deployment, WaitFlags, WrittenTrial } from '../deployment.ts'
import { withRetries } from '../retry.ts'
import type { Target } from '../target.ts'
import { findBrokenFrontPage } from './broken-front-page.ts'
import { listHints } from './hints.ts'

/** Starts a trial, and prints its URL. Returns the exit code. */
export async function followTrial(deployment: Deployment, trial: WrittenTrial, flags: WaitFlags): Promise<number> {
  const { io, token, report } = deployment
  const outcome = await startTrial(deployment, trial, flags)
  report['deployment'] = outcome
  if (outcome.state === 'serving') return announce(deployment, trial.tag)
  for (const hint of listHints(deployment, trial.body, null)) io.err(hint)
  if (trial.skipsStep) io.err('If it needs its release step, deploy it again with --release-step.')
  io.err(`The token is unchanged. To remove the trial: waiter tag remove ${quoteWord(token)} ${trial.tag.name}`)
  return EXIT.failed
}

function announce({ io, token, report, tell }: Deployment, { name, address, latest }: TagEntry): number {
  const words = `${quoteWord(token)} ${name}`
  const [url, ...others] = address.urls
  if (others.length > 0) tell(`It also answers at ${others.join(', ')}`)
  if (url === undefined) tell(`No host name leads to it, so use ${nameAddress(address)}`)
  if (!address.open) tell(`It is closed to the token's callers. To open it: waiter tag open ${words}`)
  if (!latest) tell(`To give it all requests: waiter promote ${words}`)
  report['url'] = url
  if (url !== undefined) io.out(printable(url))
  return EXIT.ok
}

interface TrialOutcome {
  /** `unknown` means that Waiter has not let this user call the trial. */
  readonly state: 'serving' | 'failed' | 'timed-out' | 'unknown'
  readonly reason: string
}

interface FollowedStep {
  readonly wasRunning?: boolean
  /** Why the step has failed. */
  readonly failure?: string | undefined
}

const TIMEOUT_S = 300
const READ_EVERY_MS = 250
const NOT_FOUND = 404
const FAILURES = {
  failed: 'fails',
  'timed-out': 'did not answer before the time-out (--wait-timeout)',
  unknown: 'could not be tried',
}

/** Starts a trial with a ping, and prints the output of its release step and the result to stderr. */
async function startTrial(
  target: Target,
  { tag, body }: WrittenTrial,
  { waitTimeout = TIMEOUT_S }: WaitFlags,
): Promise<TrialOutcome> {
  const { io, api, token, tell } = target
  const { id } = tag.address
  // A router that has not yet heard of the change would take the tag for its former version.
  const address = joinVersionName(token, id)
  const ping = () => pingKnown(target, address, Math.min(waitTimeout * MS_PER_SECOND, CALL_MS_MAX))
  const output = new StepOutput(api, { token, version: id }, line => io.err(`  | ${line}`.trimEnd()))
  tell(`Version ${tag.version} is starting.`)
  let answer: Json
  let step: FollowedStep = {}
  // The step has a time limit of its own.
  do {
    const pinging = withRetries(tell, ping, error => mayPass(error) || isNotFound(error))
    if (tag['release-step']) step = await followStep(output, pinging)
    answer = await pinging
  } while (step.wasRunning && hasTimedOut(answer))
  const status = isAnswered(answer) ? await findBrokenFrontPage({ api, token: address, body }) : undefined
  const outcome = judge(answer, status, step.failure)
  const subject = `The trial ${tag.name} of ${token}`
  if (outcome.state === 'serving') io.err(`${subject} answers.`)
  else io.err(`waiter: ${subject} ${FAILURES[outcome.state]}. ${outcome.reason}`)
  if (outcome.state === 'failed' || outcome.state === 'timed-out')
    io.err(
      `To read its output: waiter logs ${quoteWord(tag.address.token)}${step.failure === undefined ? '' : ' --release'}`,
    )
  return outcome
}

/** @throws WaiterError if the router does not know the version yet */
async function pingKnown({ api }: Target, address: string, timeoutMs: number): Promise<Json> {
  const answer = await api.ping(address, timeoutMs, {})
  const response = objectOf(answer, 'ping-response')
  if (textOf(response, 'result') === 'descriptor-error' && numberOf(response, 'status') === NOT_FOUND)
    throw cliError('notFound', textOf(response, 'message'))
  return answer
}

/** Prints the output of a step until the ping has ended. */
async function followStep(output: StepOutput, pinging: Promise<unknown>): Promise<FollowedStep> {
  const ended = Promise.allSettled([pinging]).then(() => true)
  let wasRunning = false
  let last: StepReport | undefined
  for (let hasEnded = false; !hasEnded;) {
    hasEnded = await Promise.race([ended, wait(READ_EVERY_MS, false)])
    last = await output.tryToRead()
    wasRunning ||= last?.state === 'running'
  }
  output.end()
  return { wasRunning, failure: last?.state === 'failed' ? `Its release step failed. ${last.reason}` : undefined }
}

function judge(answer: Json, frontPageStatus: number | undefined, stepFailure: string | undefined): TrialOutcome {
  if (frontPageStatus !== undefined)
    return { state: 'failed', reason: `It runs, but it answers / with ${frontPageStatus}.` }
  if (isAnswered(answer)) return { state: 'serving', reason: 'It has passed its health check.' }
  const response = objectOf(answer, 'ping-response')
  const reason = explainFailure(response) || `Its health check got ${numberOf(response, 'status')}.`
  if (answer['service-description'] === null) return { state: 'unknown', reason }
  return { state: hasTimedOut(answer) ? 'timed-out' : 'failed', reason: stepFailure ?? reason }
}
