/** The limit on router processes per node. */
export const WORKERS_MAX = 64
/** The most workers that `auto` starts. Each uses about 100 MiB, and is as fast as nginx on its core. */
export const AUTO_WORKERS_MAX = 8

/**
 * Router processes of each node.
 *
 * @param wanted `auto`: the nodes of this machine share its cores out
 * @param nodes of this machine
 */
export function countWorkers(wanted: number | 'auto', nodes: number, cores: number): number {
  if (wanted !== 'auto') return wanted
  return Math.min(AUTO_WORKERS_MAX, Math.max(1, Math.floor(cores / nodes)))
}
