import { MONITOR_PATH, type TokenMix } from './mix.ts'
import type { TokenWorld } from './token-world.ts'

const OPEN_MAX = 12
/** The mean gaps between requests. A token gets no requests for about a third of the time. */
const GAPS_MS = [undefined, undefined, 1_500, 1_500, 400, 80]
const MOOD_MS_MAX = 8_000
/** The number of sessions that are in use at a time, and the interval at which one is replaced. */
const SESSIONS = 8
const SESSION_EVERY_MS = 4_000
const JOB_MS_MAX = 20_000
/** In one mood of eight, nothing happens for so long that an instance may stop or go on standby. */
const SILENCE_MS_MAX = 50_000
const MONITOR_EVERY_MS = 7_000

/** Sends the requests for one token: idle times, steady traffic and bursts. One request in thirty takes seconds. */
export class Clients {
  readonly #world: TokenWorld
  readonly #token: string
  readonly #features: TokenMix['features']
  #isOver = false

  constructor(world: TokenWorld, { name, features }: TokenMix) {
    this.#world = world
    this.#token = name
    this.#features = features
  }

  start(): void {
    this.#changeMood()
    if (this.#features.includes('no-wake')) this.#monitor()
  }

  #changeMood(): void {
    if (this.#isOver) return
    const { time, random } = this.#world
    const isSilent = random.below(8) === 0
    const gapMs = isSilent ? undefined : this.#world.pick(GAPS_MS)
    const lastsMs = 500 + random.below(isSilent ? SILENCE_MS_MAX : MOOD_MS_MAX)
    if (gapMs !== undefined) this.#arrive(gapMs, time.nowMs + lastsMs)
    time.after(lastsMs, () => this.#changeMood())
  }

  /** Ends the ordinary requests. The monitor goes on. */
  stop(): void {
    this.#isOver = true
  }

  send(tookMs: number): void {
    const token = this.#token
    const router = this.#world.pick(this.#world.readyRouters())
    const { time, random } = this.#world
    const session = this.#features.includes('sessions')
      ? `${token}-${Math.floor(time.nowMs / SESSION_EVERY_MS) + random.below(SESSIONS)}`
      : undefined
    const jobMs = this.#features.includes('busy-check') ? this.#drawJobMs() : undefined
    const request = { method: 'GET', path: '/', token, tookMs, session, jobMs }
    router?.send(request, this.#world.checks.requested(token, router))
  }

  /** One request in five begins a job, and one job in a hundred never ends. */
  #drawJobMs(): number | undefined {
    if (!this.#world.happens(200)) return undefined
    return this.#world.happens(10) ? Number.POSITIVE_INFINITY : this.#world.random.below(JOB_MS_MAX)
  }

  #monitor(): void {
    const world = this.#world
    const request = { method: 'GET', path: MONITOR_PATH, token: this.#token, tookMs: 5 }
    world.pick(world.readyRouters())?.send(request, () => undefined)
    world.time.after(1 + world.random.below(2 * MONITOR_EVERY_MS), () => this.#monitor())
  }

  #arrive(gapMs: number, endMs: number): void {
    const { time, random, checks } = this.#world
    time.after(1 + random.below(2 * gapMs), () => {
      if (this.#isOver || time.nowMs >= endMs) return
      if (checks.openRequests(this.#token) < OPEN_MAX)
        this.send(5 + random.below(this.#world.happens(33) ? 8_000 : 200))
      this.#arrive(gapMs, endMs)
    })
  }
}
