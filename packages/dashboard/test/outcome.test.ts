import t from 'tap'
import { describeOutcome } from '../src/page/service/describe-outcome.ts'

t.test('a healthy new version is called serving while Waiter watches it', async t => {
  const reason = '1 instance is healthy.'
  t.match(describeOutcome({ state: 'probation', reason }), { title: /: serving$/, text: /healthy\. Waiter watches/ })
  t.strictSame(describeOutcome({ state: 'serving', reason }), { title: 'Latest deployment: serving', text: reason })
})
