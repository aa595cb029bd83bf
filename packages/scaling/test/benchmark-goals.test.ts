/** The goals of `npm run sim -- scaling` that need no trace files. */
import t from 'tap'
import { runCases, summarize } from '../../../benchmarks/scaling/cases.ts'
import { runEvenLoads, runSteps } from '../../../benchmarks/scaling/responses.ts'

void t.test('adaptive follows steps within a start time, and settles under even load', async t => {
  const results = [...[0.05, 2, 20].flatMap(startSeconds => runSteps(startSeconds, [1, 2, 3])), ...runEvenLoads(2)]
  for (const { isMet, ...figures } of results) t.ok(isMet, JSON.stringify(figures))
})

void t.test('adaptive costs and waits less than kpa under changing load', async t => {
  const definition = { name: 'steps', slots: 5, rates: [2, 20, 2, 60, 2], stepSeconds: 120, durationSeconds: 0.5 }
  const { cost, meanWait } = summarize(await runCases(definition, '', [0.05, 2, 20], [1]), 'kpa')
  t.ok(cost < 0.7 && meanWait < 0.7, `cost ${cost}, mean wait ${meanWait}`)
})
