// The default health check says nothing about an application's own pages, so a deployment asks for `/` too.

import { setTimeout as wait } from 'node:timers/promises'
import { quoteWord, WaiterError } from '@waiter/base'
import { APP_FILE } from '@waiter/buildpack'
import { type Json, query, type WaiterApi } from '../../http/waiter-api.ts'
import type { Io } from '../../io.ts'
import { isUnknownCall } from '../../status/status-api.ts'
import { followAll, type Outcome, type WaitOptions } from '../../status/wait.ts'

interface Site {
  readonly api: WaiterApi
  readonly token: string
  readonly body: Json
}

/** A version that gets the token's requests, and answers `/` with a server error. */
export interface BrokenVersion extends Site, Pick<WaitOptions, 'waitTimeout'> {
  readonly outcome: Outcome
  readonly status: number
  readonly isFirst: boolean
  /** False for an image, which has no file of settings. */
  readonly hasFolder: boolean
}

const FRONT_PAGE_MS = 10_000
/**
 * The statuses of a broken page, and the pause before it is asked for again. An application may answer 503 while it warms
 * up. 501 is not listed, because small servers answer it to `HEAD`.
 */
const PAUSES_MS: Readonly<Record<number, number>> = { 500: 500, 502: 500, 503: 2_500 }
/** Some applications fail only at `HEAD`, or only at their first request. */
const METHODS = ['HEAD', 'GET', 'GET'] as const

/** Requests `/`, and returns the status if it keeps being a server error. */
export async function findBrokenFrontPage({ api, token, body }: Site): Promise<number | undefined> {
  if (body['health-check-url'] !== undefined || body['traffic-split'] !== undefined) return undefined
  const headers = { 'x-waiter-token': token, accept: '*/*' }
  let status: number | undefined
  for (const method of METHODS) {
    if (status !== undefined) await wait(PAUSES_MS[status])
    const answer = await api.send({ method, path: '/', headers, readTimeoutMs: FRONT_PAGE_MS }).catch(keepWaiterError)
    if (answer instanceof WaiterError || PAUSES_MS[answer.status] === undefined) return undefined
    status = answer.status
  }
  return status
}

/** Goes back to the last good version if that helps the visitors. Prints the result to stderr. */
export async function withdrawBroken(io: Io, broken: BrokenVersion): Promise<Outcome> {
  const { token, status, isFirst, hasFolder } = broken
  const outcome = isFirst ? stays(broken, '') : await tryToWithdraw(io, broken)
  const [name, isWithdrawn] = [quoteWord(token), outcome.state === 'withdrawn']
  io.err(
    [
      `waiter: Version ${broken.outcome.version} of ${token} ${isWithdrawn ? 'was withdrawn' : 'fails'}. ${outcome.reason}`,
      isWithdrawn && outcome.instead && `Version ${outcome.instead} serves instead.`,
      `To read its output: waiter logs ${name}`,
      isWithdrawn && `To try it again: waiter retry ${name} --wait`,
      outcome.state === 'failed' && !isFirst && `If an earlier version worked: waiter rollback ${name}`,
      `If ${status} is the intended answer, set health-check-url ${hasFolder ? `in ${APP_FILE}` : 'with waiter update'} to a path that answers 200.`,
    ]
      .filter(Boolean)
      .join('\n'),
  )
  return outcome
}

async function tryToWithdraw(io: Io, broken: BrokenVersion): Promise<Outcome> {
  const { api, token, status, waitTimeout } = broken
  // With the etag, these calls cannot touch the version of a later deployment.
  const { etag = '' } = broken.outcome
  const headers = { 'if-match': etag }
  const post = (path: string, parameters: Record<string, string> = {}) =>
    api.call({ method: 'POST', path: `${path}?${query({ token, ...parameters })}`, headers }).catch(keepWaiterError)
  const follow = async (written: string): Promise<Outcome> => {
    const options = { wait: true, observeMs: 0, ...(waitTimeout !== undefined && { waitTimeout }) }
    const quiet = { ...io, out: () => undefined, err: () => undefined }
    return (await followAll(quiet, [{ api, token, etag: written }], options)).get(token) as Outcome
  }
  const refusal = await post('/token-withdraw', { status: String(status) })
  if (refusal instanceof WaiterError)
    return stays(
      broken,
      isUnknownCall(refusal) ? 'Waiter runs an earlier release, which cannot withdraw it.' : refusal.message,
    )
  // The earlier version may sleep, or have had to stop, so only now can it show whether it does better.
  const formerStatus = await findBrokenFrontPage(broken)
  const retried = formerStatus === undefined ? undefined : await post('/token-retry')
  if (retried === undefined || retried instanceof WaiterError) {
    const outcome = await follow(etag)
    return outcome.state === 'serving' ? stays(broken, '') : outcome
  }
  const again = await follow((retried as { readonly etag: string }).etag)
  if (again.state !== 'serving') return again
  return stays({ ...broken, outcome: again }, `It stays, because the version before it answers with ${formerStatus}.`)
}

function stays({ outcome, status }: BrokenVersion, why: string): Outcome {
  const reason = `It runs and gets the requests, but it answers / with ${status}. ${why}`.trim()
  return { ...outcome, state: 'failed', reason }
}

function keepWaiterError(error: unknown): WaiterError {
  if (error instanceof WaiterError) return error
  throw error
}
