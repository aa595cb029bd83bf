import t from 'tap'
import { figures } from '../src/page/parts/figures.ts'
import { describeOutcome } from '../src/page/service/describe-outcome.ts'

t.test('a healthy new version is called serving while Waiter watches it', async t => {
  const reason = '1 instance is healthy.'
  t.match(describeOutcome({ state: 'probation', reason }), { title: /: serving$/, text: /healthy\. Waiter watches/ })
  t.strictSame(describeOutcome({ state: 'serving', reason }), { title: 'Latest deployment: serving', text: reason })
})

t.test('a second count of instances says that it is the wanted one', async t => {
  const load = { instances: 3, 'running-requests': 0, 'waiting-requests': 0, requests: 0, errors: 0 }
  t.match(JSON.stringify(figures({ ...load, 'wanted-instances': 1 }, null)), '(1 wanted)')
  t.notMatch(JSON.stringify(figures({ ...load, 'wanted-instances': 3 }, null)), 'wanted')
})
