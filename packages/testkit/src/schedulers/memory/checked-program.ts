import type { InstanceRecord, Timers } from '@waiter/schedulers'
import { HealthJudge } from '@waiter/schedulers/driver'
import type { ServiceDefinition } from '@waiter/services'
import type { MemoryMachine, MemoryProgram } from './memory-machine.ts'

/** Health checks of an instance in memory cost nothing: they come often. */
const CHECK_EVERY_MS = 10

/** The behaviour of one service's instances. */
export interface Script {
  /** They end with it at once. */
  readonly exitCode?: number
  /** The status that answers the first, second, … health check. Absent: they never listen. */
  readonly answer?: (check: number) => number
  readonly ignoresSigterm?: boolean
}

/** Instances that follow a script, under the rules by which Waiter judges health checks. */
export function createCheckedProgram(
  machine: MemoryMachine,
  timers: Timers,
  scriptOf: (service: ServiceDefinition) => Script,
): MemoryProgram {
  return {
    startsAs: () => 'starting',
    started: instance => {
      const service = machine.services.get(instance.serviceId)
      const { exitCode, answer } = service === undefined ? {} : scriptOf(service.definition)
      if (exitCode !== undefined) machine.fail(instance, { exitCode, message: `Exited with code ${exitCode}` })
      else if (answer !== undefined) follow(machine, timers, instance, answer)
    },
    stopMs: (service, graceMs) => (scriptOf(service).ignoresSigterm === true ? graceMs : 0),
  }
}

function follow(
  machine: MemoryMachine,
  timers: Timers,
  { serviceId, instanceId, host }: InstanceRecord,
  answer: (check: number) => number,
): void {
  const judge = new HealthJudge(timers.nowMs(), 'starting')
  let checks = 0
  const check = (): void => {
    const service = machine.services.get(serviceId)
    const before = service?.running.get(instanceId)
    if (service === undefined || before === undefined) return
    const { definition } = service
    const atMs = timers.nowMs()
    const status = answer(++checks)
    const result = { kind: 'response', host, status } as const
    judge.observe({ result, beganAtMs: atMs, endedAtMs: atMs, isBusy: false }, definition)
    if (judge.isGivenUp) {
      const failures = definition.effective['health-check-max-consecutive-failures']
      machine.fail(before, { message: `Failed ${failures} health checks in a row` })
      return
    }
    if (judge.state !== before.state || status !== before.healthCheckStatus)
      machine.become(before, judge.state, { healthCheckStatus: status })
    timers.setTimer(CHECK_EVERY_MS, check)
  }
  timers.setTimer(0, check)
}
