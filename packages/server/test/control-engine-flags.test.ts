import { getHeapStatistics } from 'node:v8'
import t from 'tap'
import { controlEngineFlags } from '../src/process/control-engine-flags.ts'

t.test('the heap limit of a control process never exceeds the default of Node', async t => {
  const [flag] = controlEngineFlags([])
  const mb = Number(/^--max-old-space-size=(\d+)$/.exec(flag ?? '')?.[1])
  t.ok(mb > 0 && mb <= 1_536, String(flag))
  t.ok(mb * 2 ** 20 <= getHeapStatistics().heap_size_limit)
})

t.test("the operator's limits are kept", async t => {
  t.notMatch(controlEngineFlags(['--enable-source-maps', '--max-old-space-size=4096']).join(), /old-space/)
  t.notMatch(controlEngineFlags(['--min_semi_space_size=64']).join(), /semi-space/)
  t.strictSame(controlEngineFlags(['--max-semi-space-size=8 --max_old_space_size=300']), [
    '--no-allocation-site-pretenuring',
    '--expose-gc',
    '--invocation-count-for-turbofan=30000',
  ])
  t.notMatch(controlEngineFlags(['--invocation_count_for_turbofan=1']).join(), /turbofan/)
  t.notMatch(controlEngineFlags(['--allocation_site_pretenuring']).join(), /pretenuring/)
})
