import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import type { StartedWaiter, TestResponse } from '@waiter/testkit'

export const TOKEN = 'scenario'
const HEADERS = { 'x-waiter-token': TOKEN, 'x-waiter-debug': 'true' }
const POLL_MS = 100
const TRAFFIC_PAUSE_MS = 25
/** Longer than the shortest idle timeout, with time to spare on a busy machine. */
export const WAIT_MS_MAX = 120_000

/** A request that keeps an instance busy. */
export interface HeldRequest {
  readonly instanceId: string
  /** Completes the request. Rejects unless the whole response arrives. */
  finish(): Promise<void>
}

/** The user of the scenario's token. A wrong response is an `AssertionError`; a crash of Waiter causes other errors. */
export class ScenarioClient {
  readonly waiter: StartedWaiter
  readonly #crashed: AbortSignal

  constructor(waiter: StartedWaiter, crashed: AbortSignal) {
    this.waiter = waiter
    this.#crashed = crashed
  }

  /** Sends a POST, which Waiter cannot hide a failure of by a retry. Returns the version that answered. */
  async send(): Promise<string> {
    const response = await this.waiter.request({ method: 'POST', headers: HEADERS })
    assert.equal(response.status, 200, `a request failed: ${response.text}`)
    return response.text
  }

  /** Resolves when an instance has begun to answer each of `count` requests. */
  hold(count: number): Promise<HeldRequest[]> {
    return Promise.all(Array.from({ length: count }, () => this.#holdOne()))
  }

  /** Runs `work` while two clients send requests. It gets the versions that have answered so far. */
  async underTraffic(work: (versions: ReadonlySet<string>) => Promise<void>): Promise<void> {
    const versions = new Set([await this.send()])
    let isOver = false
    const sendAll = async (): Promise<void> => {
      while (!isOver) {
        versions.add(await this.send())
        await delay(TRAFFIC_PAUSE_MS)
      }
    }
    const worked = work(versions).finally(() => {
      isOver = true
    })
    await Promise.all([worked, sendAll(), sendAll()])
  }

  /** Calls the API, and again while it answers 503: a restarted Waiter may have no leader yet. */
  call(method: string, path: string, body?: object): Promise<TestResponse> {
    return this.until(async () => {
      const response = await this.waiter.request({ method, path, ...(body && { body: JSON.stringify(body) }) })
      assert.notEqual(response.status, 503, response.text)
      return response
    })
  }

  /** Repeats `check` until its assertions hold. After `WAIT_MS_MAX` the last failure is thrown. */
  async until<T>(check: () => T | Promise<T>): Promise<T> {
    const deadlineMs = performance.now() + WAIT_MS_MAX
    for (;;) {
      try {
        return await check()
      } catch (error) {
        if (!(error instanceof assert.AssertionError) || performance.now() > deadlineMs) throw error
      }
      await delay(POLL_MS, undefined, { signal: this.#crashed })
    }
  }

  async #holdOne(): Promise<HeldRequest> {
    const headers = { ...HEADERS, 'content-length': 2 }
    const outgoing = request(this.waiter.url, { method: 'POST', headers, agent: false })
    // After the response has begun, its body reports a broken connection.
    outgoing.on('error', () => undefined).write('.')
    const [response] = (await once(outgoing, 'response')) as [IncomingMessage]
    const body = text(response)
    body.catch(() => undefined) // `finish` reports it
    if (response.statusCode !== 200) assert.fail(`a request failed: ${await body}`)
    return {
      instanceId: String(response.headers['x-waiter-backend-id']),
      finish: async () => {
        outgoing.end('.')
        await body
      },
    }
  }
}
