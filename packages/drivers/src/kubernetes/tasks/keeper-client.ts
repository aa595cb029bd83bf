import type { IncomingMessage } from 'node:http'
import { readBody, sendRequest } from '@waiter/base/http'
import {
  authorizationOf,
  CREDENTIAL_HEADER,
  hashCredential,
  KEEPER_PORT,
  type PodKeeperCall,
} from './in-pod/protocol.ts'
import type { PodTask } from './task-records.ts'

/** How long a keeper may take to answer, besides the time that it is asked to wait. */
const ANSWER_MS_MAX = 7_000
const ANSWER_BYTES_MAX = 8 * 1024 * 1024

/** Returns the hash of a new keeper's credential, or undefined if the keeper does not answer yet. */
export async function greetPodKeeper(address: string, key: string, signal: AbortSignal): Promise<string | undefined> {
  const limit = AbortSignal.any([signal, AbortSignal.timeout(ANSWER_MS_MAX)])
  const response = await send(address, key, { kind: 'result' }, limit).catch(() => undefined)
  response?.destroy()
  return response && readCredentialHash(response)
}

/** Calls the keeper of a task that has begun. Returns undefined if it does not answer, as at its end. */
export async function callPodKeeper<Answer>(
  task: PodTask,
  call: PodKeeperCall,
  signal: AbortSignal,
): Promise<Answer | undefined> {
  const limit = AbortSignal.timeout(ANSWER_MS_MAX + (call.kind === 'read' ? call.query.waitMs : 0))
  try {
    const response = await openPodKeeper(task, call, AbortSignal.any([signal, limit]))
    const body = await readBody(response, ANSWER_BYTES_MAX, () => new Error('the answer is too large'))
    return JSON.parse(body.toString()) as Answer
  } catch {
    return undefined
  }
}

/** Returns the response of the keeper of a task that has begun. The caller must read its body. */
export async function openPodKeeper(
  { pod, begun }: PodTask,
  call: PodKeeperCall,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const response = await send(begun!.address, pod!.key, call, signal)
  if (readCredentialHash(response) === begun!.credentialHash) return response
  response.destroy()
  throw new Error('another program answers at its address')
}

async function send(hostname: string, key: string, call: PodKeeperCall, signal: AbortSignal): Promise<IncomingMessage> {
  const response = await sendRequest({
    isSecure: false,
    hostname,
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

function readCredentialHash({ headers }: IncomingMessage): string | undefined {
  const credential = headers[CREDENTIAL_HEADER]
  return typeof credential === 'string' ? hashCredential(credential) : undefined
}
