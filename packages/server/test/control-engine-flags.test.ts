import { getHeapStatistics } from 'node:v8'
import t from 'tap'
import { controlEngineFlags, platformEngineFlags } from '../src/process/control-engine-flags.ts'

t.test('a control process has a bound for its old objects, no higher than Node has it', async t => {
  const [flag] = controlEngineFlags([])
  const mb = Number(/^--max-old-space-size=(\d+)$/.exec(flag ?? '')?.[1])
  t.ok(mb > 0 && mb <= 1_536, String(flag))
  t.ok(mb * 2 ** 20 <= getHeapStatistics().heap_size_limit)
})

t.test('whoever gives a bound keeps it', async t => {
  t.same(controlEngineFlags(['--enable-source-maps', '--max-old-space-size=4096']), [])
  t.same(controlEngineFlags(['--trace-gc --max_old_space_size=300']), [])
})

t.test('the young generation is limited with Kubernetes, unless the operator has sized it', async t => {
  t.same(platformEngineFlags([], ['process', 'kubernetes']), ['--max-semi-space-size=16'])
  t.same(platformEngineFlags([], ['process']), [])
  t.same(platformEngineFlags(['--max_semi_space_size=64'], ['kubernetes']), [])
})
