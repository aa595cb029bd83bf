import t from 'tap'
import { runPlatformScenario } from '../scenario.ts'
import { openCompositeDouble } from './double.ts'

t.test('a token moves from Marathon to Kubernetes under traffic, although Waiter is killed on the way', async t => {
  await using platform = await openCompositeDouble()
  const reports = await runPlatformScenario(platform, { instances: 4, crashPoints: [{ step: 'switch', call: 1 }] })
  t.strictSame(
    reports.filter(report => report.crashedAfter !== undefined).map(({ step }) => step),
    ['switch'],
  )
})
