import { setTimeout as wait } from 'node:timers/promises'
import { MS_PER_SECOND, printable } from '@waiter/base'
import { type CommandContext, type FormatOptions, formatOf, print } from '../context.ts'
import { EXIT } from '../errors.ts'
import { hasTimedOut, isAnswered, renderFailure } from '../http/ping-answer.ts'
import { labelOf } from '../http/problems.ts'
import { CALL_MS_MAX, type Json, objectOf, textOf, type WaiterApi } from '../http/waiter-api.ts'
import type { Io } from '../io.ts'
import { belongsTo, type Destination, findDestinations } from '../lookup/find.ts'
import { type AsMeOptions, describeOwnersService } from '../lookup/owners-service.ts'
import { type AllClustersOptions, hasMissedCluster, tryEach } from './all-clusters.ts'
import { tellProgress } from './tell-progress.ts'

export interface PingOptions extends FormatOptions, AllClustersOptions, AsMeOptions {
  readonly timeout: number
  readonly serviceId?: boolean
  /** False if `--no-wait` was given. */
  readonly wait: boolean
}

/** The seconds that a ping waits even with `--no-wait`, so that a service with a broken command has time to fail. */
const NO_WAIT_S = 5
const POLL_MS = 500

/**
 * `waiter ping`: starts the service if needed, requests an instance's health check page, and waits until the service is
 * running.
 */
export async function ping(context: CommandContext, name: string, options: PingOptions): Promise<number> {
  const { found, reachable } = await findDestinations(context, name, options.serviceId === true)
  const code = await pingAll(context, options.allClusters ? found : await skipForeignCopies(context, found), options)
  return hasMissedCluster(context, reachable, options) ? EXIT.failed : code
}

/**
 * Leaves out each copy of a token whose `cluster` field names another cluster than the one that stores the copy, unless
 * that would leave none.
 */
export async function skipForeignCopies(
  { io }: CommandContext,
  found: readonly Destination[],
): Promise<readonly Destination[]> {
  if (found.length === 1) return found
  const isOwn = await Promise.all(
    found.map(async one => one.kind === 'service' || (await belongsTo(one.stored, one.api))),
  )
  const { own, foreign = [] } = Object.groupBy(found, (_, index) => (isOwn[index] ? 'own' : 'foreign'))
  if (own === undefined) return found
  for (const { api } of foreign)
    io.err(`waiter: skipping ${api.cluster.name}, because the token belongs to another cluster`)
  return own
}

/** Pings the clusters one at a time. Each gets the full timeout. */
export async function pingAll(
  { io, isOriginal }: CommandContext,
  targets: readonly Destination[],
  options: PingOptions,
): Promise<number> {
  const format = formatOf(options)
  const progress = format === 'text' ? io : { ...io, out: () => undefined, err: () => undefined }
  const tellFailure = (text: string): void => (isOriginal ? progress.err(text) : progress.out(text))
  const results = await tryEach(io, targets, target => pingOne(progress, target, options, tellFailure))
  const success = results.filter(result => result['success']).length === targets.length
  if (format !== 'text') await print(io, { ...results[0], success, ...(targets.length > 1 ? { results } : {}) }, format)
  return success ? EXIT.ok : EXIT.failed
}

async function pingOne(
  io: Io,
  found: Destination,
  options: PingOptions,
  tellFailure: (text: string) => void,
): Promise<Json> {
  const { api } = found
  const what = `${found.kind} ${found.kind === 'token' ? found.token : found.serviceId} in ${labelOf(api.cluster)}`
  io.out(`Pinging ${what} …`)
  const deadlineMs =
    performance.now() + (options.wait ? options.timeout : Math.min(options.timeout, NO_WAIT_S)) * MS_PER_SECOND
  const pinged = new AbortController()
  void tellProgress(io, found, pinged.signal)
  const answer = await sendPing(found, deadlineMs, options).finally(() => pinged.abort())
  const owner = textOf(answer, 'started-for')
  if (found.kind === 'token' && owner !== '') io.err(`waiter: ${describeOwnersService(found.token, owner)}`)
  const response = objectOf(answer, 'ping-response')
  const state = objectOf(answer, 'service-state')
  const serviceId = textOf(state, 'service-id')
  const hasAnswered = isAnswered(answer)
  const isPending = !options.wait && hasTimedOut(answer)
  if (hasAnswered) io.out(io.style('green', 'Ping successful.'))
  else if (isPending) io.out('The service has not answered yet.')
  else tellFailure(renderFailure(response))
  let status = textOf(state, 'status')
  if (hasAnswered && options.wait && serviceId !== '') status = await waitForRunning(api, serviceId, status, deadlineMs)
  const success = isPending || (hasAnswered && (!options.wait || status === 'Running'))
  if (success) io.out(`Successfully pinged ${what}.`)
  if (status !== '') io.out(printable(`${`Service ${serviceId}`.trimEnd()} is currently ${status}.`))
  return { cluster: api.cluster.name, success, status, ...answer }
}

/** Sends a ping. A timeout that is too long for one call is spread over several calls. */
async function sendPing(found: Destination, deadlineMs: number, options: AsMeOptions): Promise<Json> {
  const target = found.kind === 'token' ? found.token : `^SERVICE-ID#${found.serviceId}`
  for (let leftMs = Math.max(1, Math.round(deadlineMs - performance.now())); ; leftMs -= CALL_MS_MAX) {
    const answer = await found.api.ping(target, Math.min(leftMs, CALL_MS_MAX), options)
    if (leftMs <= CALL_MS_MAX || !hasTimedOut(answer)) return answer
  }
}

/**
 * Waits until the leader reports the service as running. That can happen some time after an instance has responded to
 * the ping.
 */
async function waitForRunning(api: WaiterApi, serviceId: string, first: string, deadlineMs: number): Promise<string> {
  let status = first
  while (status !== 'Running' && performance.now() < deadlineMs) {
    await wait(POLL_MS)
    status = textOf((await api.readService(serviceId)) ?? {}, 'status')
  }
  return status
}
