import type { PolicyInput, Traffic } from '../scaling-policy.ts'

/** Returns the reported traffic, or else the least traffic that explains the change in outstanding requests. */
export function trafficOf(input: PolicyInput<unknown>, outstandingBefore: number, seconds: number): Traffic {
  if (input.traffic !== undefined) return input.traffic
  const change = input.snapshot.outstanding - outstandingBefore
  return { requestSeconds: outstandingBefore * seconds, arrivals: Math.max(0, change), answers: Math.max(0, -change) }
}

/** Returns the average number of outstanding requests. */
export function loadOf(traffic: Traffic, seconds: number): number {
  return seconds > 0 ? traffic.requestSeconds / seconds : 0
}
