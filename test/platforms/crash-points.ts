import { parseArgs } from 'node:util'
import { createPrng } from '@waiter/base'
import type { Platform } from './platform.ts'
import { type CrashPoint, runPlatformScenario, type StepReport } from './scenario.ts'
import { STEP_NAMES, type StepOptions } from './steps.ts'

/** Chooses `count` different steps of a run without crashes, and one call of each. */
export function chooseCrashPoints(reports: readonly StepReport[], count: number, seed: number): CrashPoint[] {
  const prng = createPrng(seed)
  const points = reports.map(({ step, calls }) => ({ step, call: 1 + Math.floor(prng.next() * calls) }))
  while (points.length > count) points.splice(prng.below(points.length), 1)
  return points
}

/**
 * The program behind `npm run chaos:PLATFORM [-- --jobs N STEP[:CALL]…]`. It counts the API calls of the scenario.
 * Then it runs the scenario once for each call, on a new platform, and kills Waiter after that call.
 */
export async function runCrashPoints(open: () => Promise<Platform>, options: StepOptions = {}): Promise<void> {
  const { jobs, wanted } = readArguments()
  const run = async (crashPoints: readonly CrashPoint[]): Promise<StepReport[]> => {
    await using platform = await open()
    return await runPlatformScenario(platform, { ...options, crashPoints })
  }
  const reports = await run([])
  console.log(`API calls without a crash: ${reports.map(({ step, calls }) => `${step} ${calls}`).join(', ')}`)
  const points = reports.flatMap(({ step, calls }) => {
    const all = Array.from({ length: calls }, (_, index) => index + 1)
    return wanted.flatMap(([name, call]) => (name === step ? (call ?? all) : [])).map(call => ({ step, call }))
  })

  let failed = 0
  const queue = points.values()
  const work = async (): Promise<void> => {
    for (const point of queue) {
      const name = `${point.step}:${point.call}`
      try {
        const report = (await run([point])).find(({ step }) => step === point.step)
        console.log(`passed ${name}, killed after ${report?.crashedAfter}`)
      } catch (error) {
        failed += 1
        console.log(`FAILED ${name}`, error)
      }
    }
  }
  await Promise.all(Array.from({ length: jobs }, work))
  console.log(`${points.length - failed} passed, ${failed} failed`)
  if (failed > 0 || points.length === 0) process.exitCode = 1
}

function readArguments(): { jobs: number; wanted: [step: string, call: number | undefined][] } {
  const { values, positionals } = parseArgs({
    options: { jobs: { type: 'string', default: '2' } },
    allowPositionals: true,
  })
  const pattern = new RegExp(`^(${STEP_NAMES.join('|')})(:[1-9]\\d*)?$`)
  if (!/^[1-9]$/.test(values.jobs) || !positionals.every(word => pattern.test(word))) {
    console.error(`Usage: [--jobs 1…9] [STEP[:CALL]…]. The steps are ${STEP_NAMES.join(', ')}.`)
    process.exit(2)
  }
  const words = (positionals.length === 0 ? STEP_NAMES : positionals).map(word => word.split(':'))
  return { jobs: Number(values.jobs), wanted: words.map(([step = '', call]) => [step, Number(call) || undefined]) }
}
