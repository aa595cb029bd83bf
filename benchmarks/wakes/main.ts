/** `npm run bench -- wakes`: the first request to a chain of three sleeping services, with `wakes`, `links` or neither. */
import { parseArgs } from 'node:util'
import { eventually, startWaiter } from '@waiter/testkit'
import { chainService, postToken } from '../../test/support/services.ts'
import { shippedSettings } from '../load/shipped-settings.ts'

const { values } = parseArgs({ options: { runs: { type: 'string', default: '5' } } })
const runs = Number(values.runs)
if (!Number.isInteger(runs) || runs < 1 || runs > 100) {
  console.error('--runs takes a whole number from 1 to 100.')
  process.exit(2)
}
/** A chain must answer within the first multiple of one cold start, and needs the second without the key. */
const WITH_KEY_MAX = 1.3
const WITHOUT_KEY_MIN = 2.5

await using waiter = await startWaiter({ args: ['--nodes', '1', '--workers', '1'] })

/** Each measurement has tokens of its own, so that no policy has learned anything. */
async function measure(prefix: string, length: number, key?: 'links' | 'wakes'): Promise<number> {
  const names = Array.from({ length }, (_, at) => `${prefix}-${at}`)
  for (const [at, name] of names.entries()) {
    const next = names[at + 1]
    const keys = { wakes: { wakes: [next] }, links: { links: { ROUTER: next } } }
    await postToken(waiter, name, chainService(waiter, name, next, shippedSettings(key && next ? keys[key] : {})))
  }
  const sinceMs = performance.now()
  const { text } = await waiter.request({ headers: { 'x-waiter-token': names[0]! } })
  const tookMs = performance.now() - sinceMs
  if (!/^[\d ]+$/.test(text) || text.split(' ').length !== length) throw new Error(`The chain answered: ${text}`)
  await eventually(() => waiter.instanceProcesses().length === 0 || undefined, 'all to sleep', { timeoutMs: 60_000 })
  return tookMs
}

const rounds: (readonly [one: number, without: number, withWakes: number, withLinks: number])[] = []
for (let run = 0; run < runs; run++)
  rounds.push([
    await measure(`one${run}`, 1),
    await measure(`plain${run}`, 3),
    await measure(`woken${run}`, 3, 'wakes'),
    await measure(`linked${run}`, 3, 'links'),
  ])
const medianOf = (column: 0 | 1 | 2 | 3): number =>
  Math.round(rounds.map(round => round[column]).sort((a, b) => a - b)[Math.floor(runs / 2)]!)
const [oneMs, chainMs, chainWithWakesMs, chainWithLinksMs] = [medianOf(0), medianOf(1), medianOf(2), medianOf(3)]
const isMet = Math.max(chainWithWakesMs, chainWithLinksMs) <= WITH_KEY_MAX * oneMs && chainMs >= WITHOUT_KEY_MIN * oneMs
console.log(JSON.stringify({ oneMs, chainMs, chainWithWakesMs, chainWithLinksMs, isMet }))
process.exitCode = isMet ? 0 : 1
