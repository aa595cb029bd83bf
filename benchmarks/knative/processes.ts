/** Finds the processes of containers in `/proc`, because the kubelet's own figures are up to a minute old. */
import { readdirSync, readFileSync } from 'node:fs'
import type { ContainerStatus, Pod } from './pods.ts'

export function containersOf(pods: readonly Pod[]): ContainerStatus[] {
  return pods.flatMap(pod => pod.status.containerStatuses ?? [])
}

/** The path of a process's cgroup contains the id of its container. */
export function pidsOf(containers: readonly ContainerStatus[]): number[] {
  const cgroups = readdirSync('/proc')
    .filter(name => /^\d+$/.test(name))
    .map(name => ({ pid: Number(name), path: readIfPresent(`/proc/${name}/cgroup`) }))
  return containers.flatMap(({ name, containerID }) => {
    const id = containerID?.split('://')[1]
    const pids = cgroups.filter(({ path }) => id !== undefined && path.includes(id)).map(({ pid }) => pid)
    if (pids.length > 0) return pids
    throw new Error(`No process of the container ${name} is visible. Run the benchmark as root where the nodes run.`)
  })
}

/** Returns the proportional set size, in which processes share the pages that they have in common. */
export function pssMibOf(containers: readonly ContainerStatus[], field: 'Pss' | 'Pss_Anon' = 'Pss'): number {
  const readKib = (pid: number): number =>
    Number(new RegExp(`^${field}: +(\\d+)`, 'm').exec(readIfPresent(`/proc/${pid}/smaps_rollup`))?.[1] ?? 0)
  return pidsOf(containers).reduce((sum, pid) => sum + readKib(pid), 0) / 1_024
}

/** A process may end at any moment. */
function readIfPresent(file: string): string {
  try {
    return readFileSync(file, 'latin1')
  } catch {
    return ''
  }
}
