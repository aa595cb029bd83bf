/** Cases of `benchmarks/traffic` in which the learner once did harm, each for another reason. */
import t from 'tap'
import { drawFaults } from '../../../benchmarks/traffic/cases/draw-faults.ts'
import { drawHealthy } from '../../../benchmarks/traffic/cases/draw-healthy.ts'
import { recoveredShare, simulate, timelyShare } from '../../../benchmarks/traffic/simulated/judge.ts'
import { within } from './world.ts'

for (const [name, seed, contestant] of [
  ['H4 a limit that opens again does not run into the last overload', 160_400, 'deployed'],
  ['H6 abandoned work does not undo a cut', 102_788, 'deployed'],
  ['H7 a stall leaves the base latency of long polls alone once it has freed them', 104_008, 'tuned'],
  ['H10 a pool whose queue is confirmed late gets instances meanwhile', 136_601, 'deployed'],
] as const)
  t.test(name, async t => {
    const drawn = drawFaults(seed)
    within(t, recoveredShare(drawn, simulate(drawn, contestant, { hostKind: 'noisy', seed })), [0.99, 1], 'timely')
  })

t.test('H4 uploads that are slower than the first few of their route get no cut', async t => {
  const seed = 102_259
  t.equal(timelyShare(simulate(drawHealthy(seed), 'tuned', { hostKind: 'noisy', seed }), 'uploads'), 1)
})
