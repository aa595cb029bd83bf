import { tmpdir } from 'node:os'
import { silentLogger } from '@waiter/base'
import { type CgroupPlace, findCgroupPlace, readCgroupFacts } from '../../src/process/cgroup-place.ts'
import { openCgroups } from '../../src/process/cgroups.ts'

const place = findCgroupPlace(readCgroupFacts())

/** Where this machine lets us make cgroups; null: nowhere. */
export const CGROUP_PLACE: CgroupPlace | null = openCgroups(place, tmpdir(), silentLogger) === null ? null : place

/** Ways to hold the processes of an instance: always without cgroups, and with them where the machine allows it. */
export const MODES: readonly (readonly [string, { readonly cgroupPlace: CgroupPlace | null }])[] = [
  ['without cgroups', { cgroupPlace: null }],
  ...(CGROUP_PLACE === null ? [] : [['with cgroups', { cgroupPlace: CGROUP_PLACE }] as const]),
]
