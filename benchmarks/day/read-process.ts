import { readdirSync, readFileSync } from 'node:fs'

/** Returns the CPU time of a process's threads, in milliseconds. */
export function readCpuMs(pid: number): number {
  const ran = (id: string): number => Number(readFileSync(`/proc/${pid}/task/${id}/schedstat`, 'latin1').split(' ')[0])
  return readdirSync(`/proc/${pid}/task`).reduce((sum, id) => sum + ran(id) / 1e6, 0)
}

/** Returns a process's resident memory without mapped files, such as Node's program, in MiB. */
export function readOwnMib(pid: number): number {
  return Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1]) / 1024
}
