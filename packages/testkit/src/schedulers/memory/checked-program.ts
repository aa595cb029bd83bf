import type { Clock } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'
import { HealthJudge } from '@waiter/schedulers/driver'
import type { ServiceDefinition } from '@waiter/services'
import type { MemoryMachine, MemoryProgram } from './memory-machine.ts'

/** The health check interval is short, because checking an in-memory instance costs nothing. */
const CHECK_EVERY_MS = 10

/** The behaviour of one service's instances. */
export interface Script {
  /** If set, instances exit immediately with this code. */
  readonly exitCode?: number
  /** Returns the status for the n-th health check. If absent, the instances never listen. */
  readonly answer?: (check: number) => number
  readonly ignoresSigterm?: boolean
}

/** Creates a program whose instances follow a script, and are judged by Waiter's health check rules. */
export function createCheckedProgram(
  machine: MemoryMachine,
  clock: Clock,
  scriptOf: (service: ServiceDefinition) => Script,
): MemoryProgram {
  return {
    startsAs: () => 'starting',
    started: instance => {
      const service = machine.services.get(instance.serviceId)
      const { exitCode, answer } = service === undefined ? {} : scriptOf(service.definition)
      if (exitCode !== undefined)
        machine.fail(instance, { exitCode, message: `Exited with code ${exitCode}`, endCause: { kind: 'exit' } })
      else if (answer !== undefined) follow(machine, clock, instance, answer)
    },
    stopMs: (service, graceMs) => (scriptOf(service).ignoresSigterm === true ? graceMs : 0),
  }
}

function follow(
  machine: MemoryMachine,
  clock: Clock,
  { serviceId, instanceId, host }: InstanceRecord,
  answer: (check: number) => number,
): void {
  const judge = new HealthJudge(clock.nowMs(), 'starting')
  let checks = 0
  const check = (): void => {
    const service = machine.services.get(serviceId)
    const before = service?.running.get(instanceId)
    if (service === undefined || before === undefined) return
    const { definition } = service
    const atMs = clock.nowMs()
    const status = answer(++checks)
    const result = { kind: 'response', host, status } as const
    judge.observe({ result, beganAtMs: atMs, endedAtMs: atMs, isBusy: false }, definition)
    if (judge.isGivenUp) {
      const failures = definition.effective['health-check-max-consecutive-failures']
      machine.fail(before, {
        message: `Failed ${failures} health checks in a row`,
        endCause: { kind: 'health-checks' },
      })
      return
    }
    if (judge.state !== before.state || status !== before.healthCheckStatus)
      machine.become(before, judge.state, { healthCheckStatus: status })
    clock.schedule(CHECK_EVERY_MS, check)
  }
  clock.schedule(0, check)
}
