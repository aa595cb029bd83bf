import type { IncomingMessage } from 'node:http'
import { readBody, sendRequest } from '@waiter/base/http'
import { authorizationOf, KEEPER_PORT, type PodKeeperCall } from './in-pod/protocol.ts'

/** How long a keeper may take to answer, besides the time that it is asked to wait. */
const ANSWER_MS_MAX = 7_000
const ANSWER_BYTES_MAX = 8 * 1024 * 1024

export interface KeeperAddress {
  readonly address: string
  readonly key: string
}

/** Calls the keeper in a pod. Returns undefined if it does not answer, as at its start and its end. */
export async function callPodKeeper<Answer>(
  keeper: KeeperAddress,
  call: PodKeeperCall,
  signal: AbortSignal,
): Promise<Answer | undefined> {
  const limit = AbortSignal.timeout(ANSWER_MS_MAX + (call.kind === 'read' ? call.query.waitMs : 0))
  try {
    const response = await openPodKeeper(keeper, call, AbortSignal.any([signal, limit]))
    const body = await readBody(response, ANSWER_BYTES_MAX, () => new Error('the answer is too large'))
    return JSON.parse(body.toString()) as Answer
  } catch {
    return undefined
  }
}

/** Returns the keeper's response, whose body the caller must read. */
export async function openPodKeeper(
  { address, key }: KeeperAddress,
  call: PodKeeperCall,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const response = await sendRequest({
    isSecure: false,
    hostname: address,
    port: KEEPER_PORT,
    method: 'POST',
    headers: { authorization: authorizationOf(key) },
    body: JSON.stringify(call),
    agent: false,
    signal,
  })
  if (response.statusCode === 200 || response.statusCode === 204) return response
  response.destroy()
  throw new Error(`the keeper answered ${response.statusCode}`)
}
