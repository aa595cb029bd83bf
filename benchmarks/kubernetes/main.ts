/** `npm run bench -- kubernetes`: cold starts, a large cluster and an API outage, on the test double. README.md has the method. */
import { parseArgs } from 'node:util'
import { type FakeCluster, startFakeCluster } from '../../packages/testkit/src/kubernetes/index.ts'
import { percentileOf } from '../load/percentile.ts'
import { measureColdStarts } from './cold-starts.ts'
import { fillCluster, measureLargeCluster, PODS_PER_SERVICE } from './large-cluster.ts'
import { runOutage } from './outage.ts'
import { IMAGES, startWaiterOn } from './setup.ts'

const GOALS = { shareMs: 20, listingMs: 5_000, peakMb: 300, changeMs: 100 }
const WARM_UP_STARTS = 10

const { values } = parseArgs({
  options: {
    json: { type: 'boolean' },
    only: { type: 'string', default: 'cold,instant,large,outage' },
    samples: { type: 'string', default: '200' },
    services: { type: 'string', default: '1000' },
    'outage-secs': { type: 'string', default: '600' },
    rate: { type: 'string', default: '20' },
  },
})
const samples = readCount('samples', 2_000)
const services = readCount('services', 3_000)
const outageSecs = readCount('outage-secs', 3_600)
const rate = readCount('rate', 1_000)

const PARTS: Record<string, (cluster: FakeCluster) => Promise<{ passed: boolean }>> = {
  cold: cluster => measureShare(cluster, 'slow'),
  instant: cluster => measureShare(cluster, 'web'),
  large: async cluster => {
    {
      await using waiter = await startWaiterOn(cluster)
      await fillCluster({ cluster, waiter }, services)
    }
    const measured = await measureLargeCluster(cluster, services, samples)
    const [listingMs, peakMb] = [Math.ceil(measured.listingMs), Math.ceil(measured.peakMb)]
    const changeMs = summarize(measured.changeMs)
    const passed = listingMs <= GOALS.listingMs && peakMb <= GOALS.peakMb && changeMs.p99 <= GOALS.changeMs
    return { services, pods: services * PODS_PER_SERVICE, listingMs, peakMb, changeMs, passed }
  },
  outage: async cluster => {
    await using waiter = await startWaiterOn(cluster)
    const result = await runOutage({ cluster, waiter }, outageSecs, rate)
    return { ...result, passed: result.failed === 0 && result.podsLost === 0 }
  },
}

const results: Record<string, { passed: boolean }> = {}
for (const name of values.only.split(',')) {
  const run = PARTS[name]
  if (run === undefined) throw new Error(`--only takes ${Object.keys(PARTS).join(', ')}, not ${name}`)
  console.error(`running ${name}`)
  await using cluster = await startFakeCluster({ images: IMAGES })
  results[name] = await run(cluster)
}
const passed = Object.values(results).every(result => result.passed)
console.log(JSON.stringify({ ...results, passed }, null, values.json ? undefined : 2))
process.exitCode = passed ? 0 : 1

async function measureShare(cluster: FakeCluster, image: string) {
  await using waiter = await startWaiterOn(cluster)
  const starts = await measureColdStarts({ cluster, waiter }, WARM_UP_STARTS + samples, image)
  const shares = starts.map(({ coldMs, warmMs }) => coldMs - warmMs)
  const shareMs = summarize(shares.slice(WARM_UP_STARTS))
  const warmMs = summarize(starts.map(start => start.warmMs)).p50
  return { samples, firstMs: Math.round(shares[0] ?? 0), warmMs, shareMs, passed: shareMs.p99 < GOALS.shareMs }
}

function readCount(name: keyof typeof values, max: number): number {
  const count = Number(values[name])
  if (Number.isInteger(count) && count >= 1 && count <= max) return count
  throw new Error(`--${name} must be a whole number from 1 to ${max}`)
}

function summarize(all: readonly number[]): { p50: number; p99: number; max: number } {
  const at = (percent: number): number => Number(percentileOf(all, percent).toFixed(1))
  return { p50: at(50), p99: at(99), max: at(100) }
}
