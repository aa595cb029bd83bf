import type { Clocks } from '@waiter/base'

/** This machine's clocks. */
export const systemClocks: Clocks = { nowMs: () => performance.now(), wallMs: Date.now }
