/** `npm run chaos -- redis`: see README.md. If this program fails, the guards of the testkit end its servers. */
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { parseArgs } from 'node:util'
import { silentLogger } from '@waiter/base'
import { openRedisStore } from '@waiter/store/redis'
import { missingRedis, startSentinelGroup } from '@waiter/testkit/redis'
import { Clusters } from './clusters.ts'
import { DOWN_AFTER_MS, FAULTS } from './faults.ts'
import { judgeRound } from './judge-round.ts'
import { KEY_PREFIX, runRound } from './run-round.ts'

const WRITERS = 3
const MINUTE_MS = 60_000
const USAGE = 'usage: npm run chaos -- redis [--minutes 5] [--outage-minutes 10] [--rate 10] [--nodes 3]'

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '5' },
    'outage-minutes': { type: 'string', default: '10' },
    nodes: { type: 'string', default: '3' },
    rate: { type: 'string', default: '10' },
  },
})
const [minutes, outageMinutes, rate] = [Number(values.minutes), Number(values['outage-minutes']), Number(values.rate)]
const isValid = Number.isFinite(minutes + outageMinutes + rate) && minutes >= 0 && outageMinutes >= 0 && rate > 0
const problem = isValid ? missingRedis() : USAGE
if (problem !== false) {
  console.error(problem)
  process.exit(2)
}

const group = await startSentinelGroup({ config: ['appendonly yes', 'appendfsync always'], downAfterMs: DOWN_AFTER_MS })
const clusters = await Clusters.start(group, rate, values.nodes)
const target = { server: { masterName: group.masterName, addresses: [group.sentinel.address] } }
const stores = await Promise.all(
  Array.from({ length: WRITERS }, () => openRedisStore({ target, keyPrefix: KEY_PREFIX, log: silentLogger })),
)

const stalls = monitorEventLoopDelay({ resolution: 100 })
stalls.enable()
const names = Object.keys(FAULTS)
const faults: Record<string, number> = {}
const writes = { written: 0, conflict: 0, unknown: 0, lostByRedis: 0 }
const violations: string[] = []
const endMs = performance.now() + minutes * MINUTE_MS
for (let number = 0; performance.now() < endMs; number++) {
  const fault = names[number % names.length] as string
  const stopWriting = clusters.keepWriting([200, 503])
  const round = await runRound({ group, stores, key: `round-${number}`, fault, pauseMs: 1_000 / rate })
  await stopWriting()
  await clusters.untilAgreed()
  const verdict = judgeRound(round)
  faults[fault] = (faults[fault] ?? 0) + 1
  for (const { outcome } of round.appends) writes[outcome] += 1
  writes.lostByRedis += verdict.lostByRedis
  violations.push(...verdict.violations.map(text => `round ${number} (${fault}): ${text}`))
  console.error(
    `${fault}: ${round.final.length} writes kept, ${verdict.lostByRedis} lost by Redis, ${verdict.violations.length} violations`,
  )
}
await Promise.all(stores.map(store => store.close()))

if (outageMinutes > 0) console.error(`Redis is down for ${outageMinutes} minutes`)
const outage = outageMinutes > 0 ? await clusters.runOutage(group, outageMinutes * MINUTE_MS) : {}
const requests = await clusters.stop()
await group.stop()
violations.push(...clusters.violations)
// A long stall of this process shows that the machine was overloaded.
const stallMsMax = Math.round(stalls.max / 1e6)
const tokenWrites = clusters.writeStatuses
console.log(
  JSON.stringify({ minutes, outageMinutes, faults, writes, tokenWrites, requests, ...outage, stallMsMax, violations }),
)
process.exitCode = violations.length === 0 ? 0 : 1
