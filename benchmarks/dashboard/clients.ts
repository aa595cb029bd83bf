import { Agent, get } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'

const BATCH_MS = 10
const OUTSTANDING_MAX = 500

/** Sends `rate` requests per second to these tokens in turn. Requests are skipped while Waiter is behind. */
export function sendTraffic(port: number, tokens: readonly string[], rate: number) {
  const agent = new Agent({ keepAlive: true })
  const counts = { answered: 0, failed: 0, skipped: 0 }
  const startMs = performance.now()
  let due = 0
  const send = (token: string | undefined): void => {
    get({ host: '127.0.0.1', port, agent, headers: { 'x-waiter-token': token } }, response => {
      counts[response.resume().statusCode === 200 ? 'answered' : 'failed'] += 1
    }).on('error', () => counts.failed++)
  }
  const timer = setInterval(() => {
    for (const end = ((performance.now() - startMs) * rate) / 1_000; due < end; due++) {
      if (due - counts.answered - counts.failed - counts.skipped >= OUTSTANDING_MAX) counts.skipped += 1
      else send(tokens[due % tokens.length])
    }
  }, BATCH_MS)
  return { counts, [Symbol.dispose]: () => clearInterval(timer) }
}

/** Makes the requests of this many open pages. */
export async function openViewers(url: string, tokens: readonly string[], viewers: number) {
  const stopping = new AbortController()
  const counts = { pieces: 0, bytes: 0, failed: 0 }
  const ask = async (path: string): Promise<Response> => {
    const response = await fetch(url + path, { signal: stopping.signal })
    if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`)
    return response
  }
  const followStream = async (query: string): Promise<void> => {
    while (!stopping.signal.aborted)
      for await (const piece of (await ask(`/dashboard/stream?watch=true&${query}`)).body ?? []) {
        counts.pieces += 1
        counts.bytes += piece.length
      }
  }
  const followLog = async (token: string): Promise<void> => {
    for (let next = ''; !stopping.signal.aborted;) {
      const { cursor } = (await (await ask(`/logs?token=${token}&lines=1000${next}`)).json()) as { cursor: string }
      next = `&wait=25&cursor=${encodeURIComponent(cursor)}`
    }
  }
  const poll = async (path: string, everyMs: number): Promise<void> => {
    while (!stopping.signal.aborted) {
      await (await ask(path)).arrayBuffer()
      await sleep(everyMs, undefined, { signal: stopping.signal })
    }
  }
  const onFailure = (error: unknown): void => {
    if (!stopping.signal.aborted && counts.failed++ === 0) console.error(error)
  }
  const first = await (await ask('/dashboard/stream')).text()
  if (!first.includes('"state":"running"')) throw new Error(`the list shows no running service: ${first.slice(0, 500)}`)
  for (let at = 0; at < viewers; at++) {
    const token = tokens[at % tokens.length] ?? ''
    const service = `service=${token}`
    const query = [service, service, `search=-${at}`, `search=-${at}`, 'sort=requests', 'view=cluster'][at % 10] ?? ''
    followStream(query).catch(onFailure)
    if (query === 'view=cluster') continue
    poll(query === service ? `/history?token=${token}` : '/history', 10_000).catch(onFailure)
    if (query !== service) continue
    followLog(token).catch(onFailure)
    poll(`/advice?name=${token}`, 300_000).catch(onFailure)
    for (const path of ['/token-versions?token=', '/token-secrets?token=']) poll(path + token, 60_000).catch(onFailure)
  }
  return { counts, [Symbol.dispose]: () => stopping.abort() }
}
