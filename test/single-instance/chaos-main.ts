// `npm run chaos -- single-instance`
import { runLedger } from './ledger-run.ts'

const result = await runLedger({ rounds: 20, killedLeaders: 3, scalesToZero: true, report: console.log })
const { acknowledged, lost, failures, starts, mostAtOnce, durationsMs } = result
const at = (share: number): string => `${Math.round(durationsMs[Math.ceil(share * durationsMs.length) - 1] ?? 0)} ms`
for (const failure of failures.slice(0, 10)) console.log(`failed: ${failure}`)
console.log(`${acknowledged} writes acknowledged, ${lost.length} lost, ${failures.length} requests failed`)
console.log(`${starts} instances, at most ${mostAtOnce} at a time`)
console.log(`duration of a write: median ${at(0.5)}, p99 ${at(0.99)}, longest ${at(1)}`)
process.exitCode = lost.length === 0 && failures.length === 0 && mostAtOnce === 1 ? 0 : 1
