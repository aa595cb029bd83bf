import t from 'tap'
import { exampleView, startTestRouter } from './support/started-router.ts'

t.test("a router tells a starting one the sum of its services' request rates", async t => {
  const { router } = await startTestRouter(t)
  t.equal(await router.answer('request-rate', null), 0)
  for (const [id, rate] of Object.entries({ one: 200, other: 400 }))
    t.capture(router.table.open(exampleView(id).definition).metrics.requestRate, 'rate', () => rate)
  t.equal(await router.answer('request-rate', null), 600)
})
