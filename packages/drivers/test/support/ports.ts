import { claimPorts } from '@waiter/testkit'
import type { PortRange } from '../../src/process/port-pool.ts'

/** The ports of this test file. With the default range, two files could hand out the same port. */
export const portRange: PortRange = await claimPorts()
