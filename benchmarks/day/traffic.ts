/** Decides which tokens get requests, second by second. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { createPrng } from '@waiter/base'

const TRACE = 'azure-functions-2019/invitro_100_inv.csv.gz'
const MINUTES = 1_440
/** Each function of the trace gives its shape to this many tokens, which are at different times of the day. */
const COPIES = 3
const TRACED_TOKENS = 300
const WAKES_PER_SECOND = 5
const SUDDEN = { rate: 2_000, seconds: 20 }
/** The tokens after the traced ones are the sudden one, and then the other sleepers. */
export const SUDDEN_TOKEN: number = TRACED_TOKENS

export interface Arrival {
  readonly atMs: number
  readonly token: number
  readonly kind: 'traced' | 'sleeper' | 'sudden'
}

export interface TrafficOptions {
  readonly traces: string
  readonly tokens: number
  readonly rate: number
  readonly seconds: number
  readonly suddenAtSeconds: number
}

/** Yields all requests in the order of their times. Equal options give equal requests. */
export function* listArrivals({ traces, tokens, rate, seconds, suddenAtSeconds }: TrafficOptions): Generator<Arrival> {
  const text = gunzipSync(readFileSync(join(traces, TRACE))).toString()
  const functions = text
    .trim()
    .split('\n')
    .slice(1)
    .map(line => line.split(',').slice(3).map(Number))
  const random = createPrng(1)
  for (let second = 0; second < seconds; second++) {
    // A token appears here once for each invocation of this minute, so the busy ones are drawn more often.
    const invoked = Array.from({ length: TRACED_TOKENS }, (_, token) => {
      const minute = Math.floor(second / 60) + ((token % COPIES) * MINUTES) / COPIES
      return Array<number>(functions[Math.floor(token / COPIES)]![minute % MINUTES]!).fill(token)
    }).flat()
    const draw = (length: number, kind: Arrival['kind'], choose: () => number): Arrival[] =>
      Array.from({ length }, () => ({ atMs: (second + random.next()) * 1_000, token: choose(), kind }))
    const isSudden = second >= suddenAtSeconds && second < suddenAtSeconds + SUDDEN.seconds
    yield* [
      ...draw(rate - WAKES_PER_SECOND, 'traced', () => invoked[random.below(invoked.length)]!),
      ...draw(WAKES_PER_SECOND, 'sleeper', () => SUDDEN_TOKEN + 1 + random.below(tokens - SUDDEN_TOKEN - 1)),
      ...draw(isSudden ? SUDDEN.rate : 0, 'sudden', () => SUDDEN_TOKEN),
    ].sort((left, right) => left.atMs - right.atMs)
  }
}
