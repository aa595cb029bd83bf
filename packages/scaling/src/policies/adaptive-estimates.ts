/** The adaptive policy's estimates of a service's start time, service time, load and idle periods. */
import type { PolicyInput, Traffic } from '../scaling-policy.ts'
import { type Demand, followDemand, steadyDemand } from './adaptive-demand.ts'
import { PAUSE_BINS, type Pauses, recordPause } from './adaptive-pauses.ts'
import { clamp } from './decision.ts'
import { loadOf } from './traffic.ts'

export interface Estimates {
  /** The moving average of the start time, or 0 until a start has been measured. */
  readonly startSeconds: number
  /** For how long requests have been waiting without a healthy instance. A start takes at least that long. */
  readonly coldSeconds: number
  /** The time that recent requests have spent on instances, unfinished ones included. */
  readonly busySeconds: number
  readonly answers: number
  /** How many requests would be in flight if none had waited. */
  readonly offered: number
  /** A moving average of the outstanding requests. */
  readonly meanLoad: number
  readonly demand: Demand
  /** The length of the current idle period so far. */
  readonly idleSeconds: number
  readonly pauses: Pauses
  /** The outstanding requests at the last decision. */
  readonly outstanding: number
  readonly healthy: number
}

const ASSUMED_START_SECONDS = 2
const START_SECONDS_MIN = 0.001
const NEW_START_WEIGHT = 0.2
/** The approximate averaging time of the mean load. */
const MEAN_SECONDS = 10
/** The service time is averaged over this many responses, or over `MEAN_SECONDS` if that period has more. */
const ANSWERS_REMEMBERED = 100
/**
 * A request that arrived since the last scaling decision is assumed to be at most this old, because every arrival
 * triggers a decision within this time.
 */
const ARRIVAL_SECONDS = 0.1

type Times = Pick<Estimates, 'startSeconds' | 'coldSeconds' | 'busySeconds' | 'answers'>

export function startSecondsOf(estimates: Times): number {
  return estimates.startSeconds || Math.max(ASSUMED_START_SECONDS, estimates.coldSeconds)
}

/**
 * Estimates the service time. The prior is one assumed response based on the start time, because services that start
 * slowly tend to respond slowly. Its weight falls with real responses, or it would outweigh a hundred short ones.
 */
export function serviceSecondsOf(estimates: Times): number {
  const weight = 1 / (1 + estimates.answers)
  const imaginedSeconds = Math.sqrt(Math.max(1, startSecondsOf(estimates)))
  return (estimates.busySeconds + weight * imaginedSeconds) / (estimates.answers + weight)
}

export function learn(before: Estimates, input: PolicyInput<unknown>, traffic: Traffic, seconds: number): Estimates {
  const { outstanding, healthy } = input.snapshot
  const busySeconds = Math.min(traffic.requestSeconds, before.healthy * input.spec.concurrencyLevel * seconds)
  // Requests that end while there is no instance were abandoned, so they do not count towards the service time.
  const answers = before.answers + (before.healthy + healthy > 0 ? traffic.answers : 0)
  const meanKept = Math.exp(-seconds / MEAN_SECONDS)
  const kept = clamp(meanKept, 1, ANSWERS_REMEMBERED / answers)
  const serviceSeconds = serviceSecondsOf(before)
  const arrivalAge = Math.min(seconds, ARRIVAL_SECONDS) / serviceSeconds
  const stillRunning = arrivalAge > 0 ? -Math.expm1(-arrivalAge) / arrivalAge : 1
  const idleSeconds = before.outstanding === 0 ? before.idleSeconds + seconds : 0
  const load = loadOf(traffic, seconds)
  const isUsed = outstanding > 0 || traffic.arrivals > 0
  return {
    startSeconds: averageStart(before.startSeconds, input.startSeconds),
    coldSeconds: before.healthy === 0 && before.outstanding > 0 && outstanding > 0 ? before.coldSeconds + seconds : 0,
    busySeconds: (before.busySeconds + busySeconds) * kept,
    answers: answers * kept,
    offered: before.offered * Math.exp(-seconds / serviceSeconds) + traffic.arrivals * stillRunning,
    meanLoad: load + (before.meanLoad - load) * meanKept,
    demand: followDemand(before.demand, traffic.arrivals, load, seconds, serviceSeconds),
    idleSeconds: isUsed ? 0 : idleSeconds,
    pauses: isUsed && idleSeconds > 0 ? recordPause(before.pauses, idleSeconds) : before.pauses,
    outstanding,
    healthy,
  }
}

function averageStart(average: number, measured: number | undefined): number {
  if (measured === undefined) return average
  return Math.max(START_SECONDS_MIN, average === 0 ? measured : average + NEW_START_WEIGHT * (measured - average))
}

/** Serializes the estimates. Leaders store these numbers, so their order must not change. */
export function saveEstimates({ startSeconds, busySeconds, answers, pauses }: Estimates): readonly number[] {
  return [startSeconds, busySeconds, answers, ...pauses]
}

/** Restores the saved estimates, or returns empty ones if nothing was saved or the numbers are corrupt. */
export function restoreEstimates({ restored, snapshot, spec, traffic }: PolicyInput<unknown>): Estimates {
  const learned = restored?.learned.every(isAmount) ? restored.learned : []
  const [startSeconds = 0, busySeconds = 0, answers = 0, ...pauses] = learned
  const times = { startSeconds, coldSeconds: 0, busySeconds, answers }
  const served = Math.min(snapshot.outstanding, snapshot.healthy * spec.concurrencyLevel)
  return {
    startSeconds,
    coldSeconds: 0,
    busySeconds,
    answers,
    // Leave out the arrivals in the first traffic report, because they are counted as new arrivals afterwards.
    offered: traffic === undefined ? 0 : Math.max(0, snapshot.outstanding - traffic.arrivals),
    meanLoad: 0,
    // Assume a steady load. Otherwise a new leader would mistake the existing load for a rise.
    demand: steadyDemand(served, serviceSecondsOf(times)),
    idleSeconds: restored !== undefined && isAmount(restored.idleSeconds) ? restored.idleSeconds : 0,
    pauses: pauses.slice(0, PAUSE_BINS),
    outstanding: 0,
    healthy: snapshot.healthy,
  }
}

function isAmount(value: number): boolean {
  return Number.isFinite(value) && value >= 0
}
