import { readRequestLog } from '../support/request-log.ts'
import { describeJson } from './facts.ts'
import type { Probe } from './probe.ts'

/** Warnings depend on the load of the machine. */
const isRoutine = ({ level }: Record<string, unknown>): boolean => level === 'info' || level === 30

/** The field names of both logs. The messages are sentences for people. */
export const LOGS: readonly Probe[] = [
  {
    name: 'the fields of the request log',
    isRepeatable: true,
    observe: async ({ waiter }) => describeJson(readRequestLog(waiter), 'keys'),
  },
  {
    name: 'the fields of the log',
    isRepeatable: true,
    observe: async ({ waiter }) => {
      const lines = waiter.log().match(/^\{.*\}$/gm) ?? []
      return describeJson(lines.map(line => JSON.parse(line)).filter(isRoutine), 'keys')
    },
  },
  {
    name: 'the ready line',
    isRepeatable: false,
    observe: async ({ waiter }) => describeJson(waiter.ready, 'keys'),
  },
]
