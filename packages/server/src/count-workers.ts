/** The limit on router processes per node. */
export const WORKERS_MAX = 64
/**
 * The most router processes per node that the worker count `auto` selects. Each uses about 100 MiB, and is as fast as
 * nginx on one core.
 */
export const AUTO_WORKERS_MAX = 8

/**
 * Returns the number of router processes per node.
 *
 * @param wanted a count, or `auto` to divide the machine's cores among its nodes @param nodes the number of nodes on
 * this machine
 */
export function countWorkers(wanted: number | 'auto', nodes: number, cores: number): number {
  if (wanted !== 'auto') return wanted
  return Math.min(AUTO_WORKERS_MAX, Math.max(1, Math.floor(cores / nodes)))
}
