import t from 'tap'
import { describeInstances } from '../src/launcher/announce.ts'

t.test('the start banner promises to stop only the instances that stop with Waiter', async t => {
  const describe = (...kinds: string[]) =>
    describeInstances(
      kinds.map(kind => [kind, { kind }]),
      { scheduler: '/data' },
    )
  t.match(describe('process'), { output: /^\/data\/work/, stop: 'Ctrl-C stops everything.' })
  t.match(describe('mesos'), { output: /^on mesos/, stop: 'Ctrl-C stops Waiter. Instances on mesos keep running.' })
  t.match(describe('process', 'kubernetes'), {
    output: /work.*on kubernetes/s,
    stop: /its processes. Instances on kub/,
  })
})
