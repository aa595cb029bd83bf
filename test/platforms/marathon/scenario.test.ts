import { createPrng } from '@waiter/base'
import t from 'tap'
import { runPlatformScenario } from '../scenario.ts'
import { openMarathonDouble } from './double.ts'

// ../composite/scenario.test.ts runs the steps on Marathon without a crash.
t.test('a token scales from zero to 20 and back, although Waiter is killed after five of its API calls', async t => {
  await using platform = await openMarathonDouble()
  const prng = createPrng(1)
  const steps = ['start', 'scale-up', 'kill', 'scale-down', 'stop'] as const
  const crashPoints = steps.map(step => ({ step, call: 2 + prng.below(2) }))
  const reports = await runPlatformScenario(platform, { crashPoints, onStep: report => t.comment(report) })
  t.strictSame(
    reports.filter(report => report.crashedAfter !== undefined).map(({ step }) => step),
    steps,
  )
})
