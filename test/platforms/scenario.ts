import type { Platform } from './platform.ts'
import { RestartableWaiter } from './restartable-waiter.ts'
import { WAIT_MS_MAX } from './scenario-client.ts'
import { STEP_NAMES, type StepName, type StepOptions, Steps } from './steps.ts'

/** Waiter is killed after this API call of this step, counted from 1. If the step makes fewer calls, at its end. */
export interface CrashPoint {
  readonly step: StepName
  readonly call: number
}

export interface ScenarioOptions extends StepOptions {
  /** At most one for each step. */
  readonly crashPoints?: readonly CrashPoint[]
  readonly onStep?: (report: StepReport) => void
}

/** A step that has passed. The first step includes the start of Waiter. */
export interface StepReport {
  readonly step: StepName
  readonly durationMs: number
  /** How many API calls Waiter made, if the platform reports them. */
  readonly calls: number
  /** The call after which Waiter was killed. */
  readonly crashedAfter: string | undefined
}

const LOG_CHARS_SHOWN = 6_000

/**
 * Starts a Waiter on an empty platform, and takes a token through all steps, from zero instances to zero.
 *
 * @throws {Error} with the step and Waiter's log, if a request fails or an instance is lost, duplicated or left over
 */
export async function runPlatformScenario(platform: Platform, options: ScenarioOptions = {}): Promise<StepReport[]> {
  await using waiter = new RestartableWaiter({
    'instance-request-properties': { 'queue-timeout-ms': WAIT_MS_MAX, 'streaming-timeout-ms': 2 * WAIT_MS_MAX },
    ...platform.config,
  })
  const steps = new Steps(platform, options)
  const reports: StepReport[] = []
  let onCall: ((call: string) => void) | undefined
  platform.onCall?.(call => onCall?.(call))

  for (const step of STEP_NAMES) {
    const point = options.crashPoints?.find(one => one.step === step)
    const startedAtMs = performance.now()
    let calls = 0
    let crashedAfter: string | undefined
    const crashOnce = (after: string): void => {
      if (point === undefined || crashedAfter !== undefined) return
      crashedAfter = after
      waiter.crash()
    }
    onCall = call => {
      calls += 1
      if (calls === point?.call) crashOnce(call)
    }
    try {
      await waiter.run(async client => {
        await steps[step](client)
        crashOnce('the last call')
      })
    } catch (cause) {
      const log = waiter.log().slice(-LOG_CHARS_SHOWN)
      const crash = crashedAfter === undefined ? '' : ` (Waiter was killed after ${crashedAfter})`
      throw new Error(`The step ${step} failed${crash}: ${(cause as Error).message}\n--- log\n${log}`, { cause })
    } finally {
      onCall = undefined
    }
    const report = { step, durationMs: performance.now() - startedAtMs, calls, crashedAfter }
    reports.push(report)
    options.onStep?.(report)
  }
  return reports
}
