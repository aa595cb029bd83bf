import type { Prng } from '@waiter/base'

/** The requests of one service in the order of their arrival, in seconds. */
export interface Requests {
  readonly name: string
  readonly starts: Float64Array
  readonly durations: Float64Array
}

/** The requests of all simulated services. Time 0 is the first arrival. */
export interface Workload {
  readonly services: readonly Requests[]
  readonly requests: number
  /** When the last request would end if none had to wait. */
  readonly seconds: number
}

/** The limit on requests per workload. Collecting and sorting this many takes about a gigabyte. */
export const REQUESTS_MAX = 20_000_000

/** Collects requests in any order. */
export class WorkloadBuilder {
  readonly #services = new Map<string, { starts: number[]; durations: number[] }>()
  #requests = 0
  #first = Number.POSITIVE_INFINITY
  #last = Number.NEGATIVE_INFINITY

  /** Adds one request. @throws {RangeError} if the workload has too many requests, like all methods that add some */
  add(service: string, start: number, duration: number): void {
    this.#checkRoom(1)
    const requests = this.#services.getOrInsertComputed(service, () => ({ starts: [], durations: [] }))
    requests.starts.push(start)
    requests.durations.push(duration)
    this.#requests += 1
    this.#first = Math.min(this.#first, start)
    this.#last = Math.max(this.#last, start + duration)
  }

  /** Adds `count` requests at random times within an interval. A fractional part is the probability of one more. */
  addCount(service: string, from: number, seconds: number, count: number, duration: () => number, prng: Prng): void {
    if (count === 0) return
    this.#checkRoom(count)
    const offsets = new Float64Array(Math.floor(count + prng.next())).map(() => prng.next()).sort()
    for (const offset of offsets) this.add(service, from + offset * seconds, duration())
  }

  /** Adds independent (Poisson) arrivals at `rate` per second. */
  addRate(service: string, from: number, seconds: number, rate: number, duration: () => number, prng: Prng): void {
    this.#checkRoom(rate * seconds)
    const gap = (): number => -Math.log(1 - prng.next()) / rate
    for (let offset = gap(); offset < seconds; offset += gap()) this.add(service, from + offset, duration())
  }

  build(): Workload {
    const services = [...this.#services].map(([name, { starts, durations }]) => {
      const order = new Uint32Array(starts.length).map((_, index) => index)
      if (starts.some((start, index) => index > 0 && start < starts[index - 1]!))
        order.sort((a, b) => starts[a]! - starts[b]!)
      return {
        name,
        starts: new Float64Array(order).map(index => starts[index]! - this.#first),
        durations: new Float64Array(order).map(index => durations[index]!),
      }
    })
    return { services, requests: this.#requests, seconds: Math.max(0, this.#last - this.#first) }
  }

  #checkRoom(count: number): void {
    if (this.#requests + count > REQUESTS_MAX)
      throw new RangeError(`there are more than ${REQUESTS_MAX} requests; simulate a shorter time`)
  }
}

/** Draws a log-normal random number with the given mean. `spread` is the standard deviation of its logarithm. */
export function drawLogNormal(prng: Prng, mean: number, spread: number): number {
  const normal = Math.sqrt(-2 * Math.log(1 - prng.next())) * Math.cos(2 * Math.PI * prng.next())
  return mean * Math.exp(spread * normal - (spread * spread) / 2)
}
