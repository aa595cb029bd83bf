/** Clocks for tests. */
export { VirtualClock } from './virtual-clock.ts'
export { WarpClock } from './warp-clock.ts'
