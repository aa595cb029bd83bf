/**
 * `npm run bench -- live-scaling [--policy adaptive] [--minutes 20] [--slots 1] [--nodes 1] [--seed 1]`: replays one trace
 * against a real Waiter and in the simulator. Method: README.md. The last line is the result, as JSON.
 */
import { parseArgs } from 'node:util'
import { createPrng } from '@waiter/base'
import { POLICIES, scaleSpecOf } from '@waiter/scaling'
import { drawLogNormal, simulate, summarizeWaits, type Workload, WorkloadBuilder } from '@waiter/scaling/simulator'
import { computeEffectiveDescription, createServicesConfig } from '@waiter/services'
import { startWaiter } from '../../packages/testkit/src/index.ts'
import { policyOf } from '../load/policy-option.ts'
import { type Replay, replay } from './replay.ts'

const DIFFERENCE_MAX = 0.15
const WORK_SECONDS = 1.5
/** Requests per second and slot in each half minute: bursts, ramps, and pauses in which the service scales to zero. */
const RATES = [0.5, 0.5, 3, 0.5, 0, 0, 0, 0, 2, 0.2, 0.2, 1, 2, 4, 1, 0, 0, 0, 0, 0.2]

const { values } = parseArgs({
  options: {
    policy: { type: 'string', default: 'adaptive' },
    minutes: { type: 'string', default: '20' },
    slots: { type: 'string', default: '1' },
    nodes: { type: 'string', default: '1' },
    seed: { type: 'string', default: '1' },
  },
})
const policy = policyOf(values.policy)
const [minutes, slots, seed] = [Number(values.minutes), Number(values.slots), Number(values.seed)]
if (!(minutes > 0 && minutes <= 120 && slots >= 1 && slots <= 20))
  throw new Error('--minutes: up to 120; --slots: 1 to 20')
const parameters = { 'scaling-policy': policy, 'concurrency-level': slots, 'max-instances': 20 }
const workload = createTrace()

const waiter = await startWaiter({ args: ['--nodes', values.nodes] })
const replayed = await replay(waiter, workload, parameters).finally(() => waiter.stop())
const { startSeconds } = replayed
const described = scaleSpecOf(computeEffectiveDescription(parameters, createServicesConfig()), { isStale: false })
const spec = { ...described, minInstances: policy === 'waiter' ? 1 : 0 }
const setup = { policy: POLICIES[policy], spec, startSeconds, startSpread: 0, idleTimeoutSeconds: 1_800, seed }
const live = figuresOf(replayed)
const simulated = figuresOf(simulate(workload, setup))
const compared = ['instanceSeconds', 'mean', 'p95', 'p99'] as const
const passed = compared.every(name => Math.abs(live[name] - simulated[name]) <= DIFFERENCE_MAX * simulated[name])
const result = { ...values, requests: workload.requests, startSeconds, live, simulated, passed }
console.log(JSON.stringify(result, (_, value) => (typeof value === 'number' ? Number(value.toFixed(3)) : value)))
process.exitCode = passed ? 0 : 1

function createTrace(): Workload {
  const prng = createPrng(seed)
  const builder = new WorkloadBuilder()
  const duration = (): number => drawLogNormal(prng, WORK_SECONDS, 0.5)
  for (let step = 0; step < minutes * 2; step++)
    builder.addRate('replay', step * 30, 30, RATES[step % RATES.length]! * slots, duration, prng)
  return builder.build()
}

function figuresOf({ instanceSeconds, starts, waits }: Omit<Replay, 'startSeconds'>) {
  return { instanceSeconds, starts, ...summarizeWaits(waits) }
}
