import { attempt, type InstanceId, type ServiceId } from '@waiter/base'
import * as z from 'zod/mini'

/** The self-description that a router publishes. */
export interface AboutRouter {
  readonly routerId: string
  readonly nodeId: string
  readonly version: string
  readonly httpUrl: string
  /** The address at which the router lends slots. */
  readonly peerAddress: string
}

/** A router's report that it has ejected an instance. The entry's TTL is the length of the ejection. */
export interface Observation {
  readonly serviceId: ServiceId
  readonly failures: number
  /** Distinguishes consecutive ejections of one instance. */
  readonly ejection: number
}

export const ABOUT_KEY = 'about'
/** The key of the p99 event loop delay, in milliseconds, rounded up to one of a few fixed values. */
export const LOOP_KEY = 'loop-p99-ms'
export const LOAD_PREFIX = 'load/'
export const EJECTED_PREFIX = 'ejected/'

const aboutSchema = z.strictObject({
  router: z.string().check(z.maxLength(256)),
  node: z.string().check(z.maxLength(128)),
  version: z.string().check(z.maxLength(64)),
  http: z.string().check(z.maxLength(512)),
  peers: z.string().check(z.maxLength(512)),
})

const observationSchema = z.strictObject({
  service: z.string().check(z.minLength(1), z.maxLength(256)),
  failures: z.int().check(z.gte(0)),
  ejection: z.int().check(z.gte(0)),
})

const LOAD = /^(\d{1,9}) (\d{1,9})$/

export function renderAbout(about: AboutRouter): string {
  const { routerId: router, nodeId: node, version, httpUrl: http, peerAddress: peers } = about
  return JSON.stringify({ router, node, version, http, peers })
}

/**
 * Parses a router's self-description. Returns undefined if that fails, for example because a later release wrote it.
 */
export function parseAbout(text: string | undefined): AboutRouter | undefined {
  const parsed = aboutSchema.safeParse(jsonOf(text))
  if (!parsed.success) return undefined
  const { router, node, version, http, peers } = parsed.data
  return { routerId: router, nodeId: node, version, httpUrl: http, peerAddress: peers }
}

export function renderObservation({ serviceId: service, failures, ejection }: Observation): string {
  return JSON.stringify({ service, failures, ejection })
}

export function parseObservation(text: string): Observation | undefined {
  const parsed = observationSchema.safeParse(jsonOf(text))
  if (!parsed.success) return undefined
  const { service, failures, ejection } = parsed.data
  return { serviceId: service, failures, ejection }
}

export const ejectedKey = (instanceId: InstanceId): string => EJECTED_PREFIX + instanceId

/** The request counts of one service on one router. */
export interface Load {
  readonly outstanding: number
  readonly waiting: number
}

export function renderLoad({ outstanding, waiting }: Load): string {
  return `${outstanding} ${waiting}`
}

export function parseLoad(text: string): Load | undefined {
  const found = LOAD.exec(text)
  return found === null ? undefined : { outstanding: Number(found[1]), waiting: Number(found[2]) }
}

const LOOP_STEPS_MS = [0, 10, 20, 50, 100, 200, 500, 1_000] as const

/** Rounds the delay up, so that the published value is stable on an idle router. */
export function roundLoopDelay(delayMs: number): number {
  const last = LOOP_STEPS_MS[LOOP_STEPS_MS.length - 1] as number
  // Delays up to this are reported as 0, because timers fire about 1 ms late even on an idle router.
  const JITTER_MS = 2
  if (delayMs <= JITTER_MS) return 0
  return LOOP_STEPS_MS.find(step => delayMs <= step) ?? Math.ceil(delayMs / last) * last
}

/** Picks the `countMax` busiest services, and leaves out idle ones. */
export function chooseLoads<Row extends Load>(rows: Iterable<Row>, countMax: number): readonly Row[] {
  const busy = [...rows].filter(({ outstanding, waiting }) => outstanding + waiting > 0)
  if (busy.length <= countMax) return busy
  return busy.sort((a, b) => b.outstanding - a.outstanding || b.waiting - a.waiting).slice(0, countMax)
}

function jsonOf(text: string | undefined): unknown {
  return attempt(() => JSON.parse(text ?? ''))
}
