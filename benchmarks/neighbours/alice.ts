/** The well-behaved user: steady traffic, cold starts, builds and a schedule. */
import { setTimeout as pause } from 'node:timers/promises'
import { percentileOf } from '../load/percentile.ts'
import { repeat, type User, withNode } from './user.ts'

const REQUEST_EVERY_MS = 40
const PAUSE_MS = { coldStart: 2_000, build: 3_000 }
const LOG_PAGES_MAX = 100

/** Logs each request, and computes for a while. It counts CPU time, so a neighbour makes it slower. */
const describeServer = (workMs: number): string => `
  require("http").createServer((request, response) => {
    console.log(request.headers["x-waiter-schedule"] ?? request.url)
    const used = () => (({ user, system }) => (user + system) / 1000)(process.cpuUsage())
    for (const end = used() + ${workMs}; used() < end; );
    response.end()
  }).listen(process.env.PORT, process.env.HOST)`

export interface Phase {
  readonly requests: number
  readonly p50Ms: number
  readonly p95Ms: number
  readonly p99Ms: number
  readonly coldStarts: number
  readonly slowestStartMs: number
  readonly builds: number
  readonly slowestBuildMs: number
  /** Requests, cold starts and builds. */
  readonly failed: number
}

export class Alice {
  readonly #user: User
  /** The paths of all answered requests, each of which must be in the log. */
  readonly #answered: string[] = []
  #sent = 0
  #build = async (): Promise<boolean> => false

  constructor(user: User) {
    this.#user = user
  }

  async prepare(workMs: number): Promise<void> {
    const cmd = withNode(describeServer(workMs))
    await this.#user.write('shop', { cmd, name: 'shop', schedule: [{ cron: '* * * * *', call: '/job' }] })
    await this.#user.write('rare', { cmd, name: 'rare' })
    this.#build = await this.#user.prepareBuilds('site', 'echo built > result')
    await this.#user.call('shop')
  }

  /** Works until the signal aborts. Her requests do not wait for each other. */
  async work(signal: AbortSignal): Promise<Phase> {
    const [requests, starts, builds]: [number[], number[], number[]] = [[], [], []]
    let failed = 0
    const time = async (times: number[], step: () => Promise<boolean>): Promise<void> => {
      const beganMs = performance.now()
      if (await step().catch(() => false)) times.push(performance.now() - beganMs)
      else failed += 1
    }
    const sent: Promise<void>[] = []
    await Promise.all([
      repeat(signal, REQUEST_EVERY_MS, async () => sent.push(time(requests, () => this.#request()))),
      repeat(signal, PAUSE_MS.coldStart, () => time(starts, () => this.#wake()).then(() => this.#stopRare())),
      repeat(signal, PAUSE_MS.build, () => time(builds, this.#build)),
    ])
    await Promise.all(sent)
    const at = (times: number[], p: number): number => Number(percentileOf(times, p).toFixed(1))
    return {
      requests: requests.length,
      p50Ms: at(requests, 50),
      p95Ms: at(requests, 95),
      p99Ms: at(requests, 99),
      coldStarts: starts.length,
      slowestStartMs: Math.round(at(starts, 100)),
      builds: builds.length,
      slowestBuildMs: Math.round(at(builds, 100)),
      failed,
    }
  }

  /** Counts the lines of her requests, and of the calls at these times, that her log lacks. */
  async countLost(callTimesMs: readonly number[]): Promise<{ lostLines: number; lostCalls: number }> {
    await pause(1_000)
    const logged = new Set<string>()
    for (let page = 0, cursor = 'start', more = true; more && page < LOG_PAGES_MAX; page++) {
      const answer = await this.#user.waiter.api(`/logs?token=shop&cursor=${encodeURIComponent(cursor)}`)
      for (const { text } of answer.lines) logged.add(text)
      cursor = answer.cursor
      more = answer.more
    }
    return {
      lostLines: this.#answered.filter(path => !logged.has(path)).length,
      lostCalls: callTimesMs.filter(atMs => !logged.has(new Date(atMs).toISOString())).length,
    }
  }

  async #request(): Promise<boolean> {
    const path = `/${this.#sent++}`
    const isAnswered = (await this.#user.call('shop', path)).status === 200
    if (isAnswered) this.#answered.push(path)
    return isAnswered
  }

  async #wake(): Promise<boolean> {
    return (await this.#user.call('rare')).status === 200
  }

  async #stopRare(): Promise<void> {
    const { text: id } = await this.#user.call('rare', '/service-id')
    await this.#user.waiter.request({ method: 'DELETE', path: `/apps/${id}` })
  }
}
