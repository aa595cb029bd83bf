import { DEPLOYED_LEVEL } from '../../no-tuning/simulated/run-drawn-case.ts'

/** README.md describes them. */
export const CONTESTANTS = ['alone', 'plain', 'tuned', 'deployed', 'fixed'] as const
export type Contestant = (typeof CONTESTANTS)[number]

/** The other keys that `waiter deploy` writes for a server. */
const COMMON = { cpus: 0.5, mem: 512, 'termination-grace-period-secs': 30 }

/** Returns the keys of a contestant's token, from what somebody who knows the service would set. */
export function settingsOf(contestant: Contestant, level: number, instances = 1): Readonly<Record<string, unknown>> {
  const fitting = { ...COMMON, 'concurrency-level': level }
  const count = { 'scaling-policy': 'kpa', 'min-instances': instances, 'max-instances': instances }
  return {
    alone: fitting,
    plain: fitting,
    tuned: { ...fitting, 'auto-tune': true },
    deployed: { ...COMMON, 'concurrency-level': DEPLOYED_LEVEL, 'auto-tune': true },
    fixed: { ...fitting, ...count, 'auto-tune': false },
  }[contestant]
}
