import { silentLogger } from '@waiter/base'
import type { ServiceDefinition } from '@waiter/services'
import t from 'tap'
import { FORWARDED_LINES_PER_SECOND_MAX, OutputForwarder } from '../src/telemetry/output-forwarder.ts'

t.test("an owner's excess output is dropped for the rest of the second, and one warning counts it", async t => {
  const lines: string[] = []
  let nowMs = 0
  const warnings: unknown[] = []
  const timers: (() => void)[] = []
  const log = { ...silentLogger, warn: (fields: unknown) => void warnings.push(fields) }
  const schedule = (_: number, run: () => void) => {
    timers.push(run)
    return () => undefined
  }
  const forwarder = new OutputForwarder([{ write: line => lines.push(line) }], log, { nowMs: () => nowMs, schedule })
  const forward = (text: string, owner = 'bob'): void =>
    forwarder.forward({ text, timeMs: 0, serviceId: 's', instanceId: 's.1', stream: 'stdout' }, {
      effective: { 'run-as-user': owner },
    } as ServiceDefinition)
  forward(`${'x\n'.repeat(FORWARDED_LINES_PER_SECOND_MAX)}dropped`)
  forward('dropped')
  forward('of another owner', 'alice')
  nowMs = 1_000
  forward('next')
  t.strictSame(lines.slice(FORWARDED_LINES_PER_SECOND_MAX - 1), ['x', 'of another owner', 'next'])
  for (const run of timers) run()
  t.strictSame(warnings, [{ serviceId: 's', droppedLines: 2 }])
})
