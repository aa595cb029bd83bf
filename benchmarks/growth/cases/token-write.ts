import { startWaiter } from '../../../packages/testkit/src/index.ts'
import { percentileOf } from '../../load/percentile.ts'
import { cpuUsOf } from '../../proxy/cpu.ts'
import type { GrowthCase } from '../growth-case.ts'
import { largeDescription, storeTokens } from '../stored-tokens.ts'

/** The size of a cluster's data with many large tokens. */
const USUAL_MEGABYTES = 30
const WRITES = 1_000
const WRITERS = 4
const P99_MS_MAX = 500

/** More log than the state is large: control nodes take a snapshot meanwhile. */
export const growthCase: GrowthCase = {
  name: 'token-write',
  about: `${WRITES} writes of tokens of 300 KB, by ${WRITERS} writers, to three nodes that store ${USUAL_MEGABYTES} MB (10x: ${USUAL_MEGABYTES * 10} MB)`,
  unit: 'ms of cpu of the control processes per write',
  measure: async (scale, say) => {
    const config = { 'token-config': { 'limit-bytes-per-owner': USUAL_MEGABYTES * scale * 4e6 } }
    const waiter = await startWaiter({ args: ['--nodes', '3'], config })
    try {
      const { names, restoreMs } = await storeTokens(waiter, USUAL_MEGABYTES * scale)
      say(`stored ${names.length} tokens in ${restoreMs} ms`)
      const controls = waiter.processes('control').map(({ pid }) => pid)
      const cpuBefore = cpuUsOf(controls)
      const tookMs: number[] = []
      const failures: string[] = []
      const write = async (at: number): Promise<void> => {
        const startedAtMs = performance.now()
        const { status, text } = await waiter.request({
          method: 'POST',
          path: `/token?token=${names[at % names.length]}`,
          headers: { 'content-type': 'application/json' },
          body: JSON.stringify(largeDescription(1_000 + at)),
          port: waiter.ports[at % waiter.ports.length] ?? waiter.port,
        })
        tookMs.push(performance.now() - startedAtMs)
        if (status !== 200) failures.push(`${status}: ${text.slice(0, 300)}`)
      }
      let next = 0
      const writeOn = async (): Promise<void> => {
        while (next < WRITES) await write(next++)
      }
      await Promise.all(Array.from({ length: WRITERS }, writeOn))
      const cpuMs = (cpuUsOf(controls) - cpuBefore) / 1_000
      const p99Ms = Math.round(percentileOf(tookMs, 99))
      return {
        cost: Number((cpuMs / WRITES).toFixed(2)),
        figures: {
          restoreMs,
          p50Ms: Math.round(percentileOf(tookMs, 50)),
          p99Ms,
          maxMs: Math.round(Math.max(...tookMs)),
          failed: failures.length,
        },
        missed: [
          ...(p99Ms > P99_MS_MAX ? [`p99 of a write is ${p99Ms} ms, at most ${P99_MS_MAX} is the goal`] : []),
          ...failures.slice(0, 3),
        ],
      }
    } finally {
      await waiter.stop()
    }
  },
}
