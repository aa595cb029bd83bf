/** The stored tokens of the benchmarks, as `waiter deploy` and the leader would have written them. */
import { createHash } from 'node:crypto'
import { createServicesConfig, nextRollout, STORE_PREFIXES, type TokenRecord } from '@waiter/services'
import type { SnapshotEntry } from '../../packages/store/src/port.ts'
import { splitShippedSettings } from '../load/shipped-settings.ts'

const DAY_MS = 86_400_000
const TOKENS_PER_OWNER = 100
/** The first tokens belong to the user who runs the benchmark, who must be able to deploy them. */
const OWN_TOKENS = 300
const UPDATED_WRITES = 4
const CONFIG = createServicesConfig()
const SCALING = splitShippedSettings().scaling

export interface Population {
  readonly count: number
  /** The share of the tokens that have been deployed four times. They also have a rollout record. */
  readonly updatedShare: number
  readonly cmd: string
  /** The account that runs the services. */
  readonly user: string
  /** True if the tokens get `auto-tune: false`. */
  readonly isUntuned?: boolean
}

export const nameOf = (index: number): string => `service-${index}`

/** Returns the keys that a deployment writes. Each has a commit and a key of its own, which do not compress. */
export function describeWrite(index: number, write: number, population: Population): Record<string, unknown> {
  const { cmd, user, isUntuned } = population
  const random = (what: string): string => createHash('sha1').update(`${what} ${index}`).digest('hex')
  return {
    ...SCALING,
    ...(isUntuned && { 'auto-tune': false }),
    authentication: 'disabled',
    cmd,
    cpus: 0.1,
    env: { API_KEY: random('key'), NODE_ENV: 'production' },
    'health-check-url': '/',
    mem: 64,
    name: nameOf(index),
    owner: index < OWN_TOKENS ? user : `team-${Math.floor(index / TOKENS_PER_OWNER)}`,
    'permitted-user': '*',
    'run-as-user': user,
    version: random(`commit ${write}`),
  }
}

export function listEntries(population: Population): SnapshotEntry[] {
  const nowMs = Date.now()
  const entries: SnapshotEntry[] = []
  for (let index = 0; index < population.count; index++) {
    const isUpdated = (index % 100) / 100 < population.updatedShare
    let token: TokenRecord | undefined
    for (let left = isUpdated ? UPDATED_WRITES : 1; left > 0; left--) {
      const keys = describeWrite(index, -left, population)
      const system = { cluster: CONFIG.clusterName, root: CONFIG.clusterName, deleted: false }
      const time = { 'last-update-time': nowMs - left * DAY_MS - index, 'last-update-user': keys['owner'] }
      token = { ...keys, ...system, ...time, ...(token && { previous: token }) } as TokenRecord
    }
    entries.push({ key: STORE_PREFIXES.tokens + nameOf(index), value: JSON.stringify(token) })
    if (!isUpdated) continue
    const { record } = nextRollout({ record: undefined, token, withdrawals: undefined, config: CONFIG, nowMs })
    entries.push({ key: STORE_PREFIXES.rollouts + nameOf(index), value: JSON.stringify(record) })
  }
  return entries.sort((left, right) => (left.key < right.key ? -1 : 1))
}
