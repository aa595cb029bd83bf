import { execFile } from 'node:child_process'
import { setTimeout as pause } from 'node:timers/promises'
import { promisify } from 'node:util'
import { startWaiter } from '../../../packages/testkit/src/index.ts'
import { percentileOf } from '../../load/percentile.ts'
import { cpuUsOf } from '../../proxy/cpu.ts'
import type { GrowthCase } from '../growth-case.ts'
import { SmallServices } from '../small-services.ts'

/** Ten times as many fit into the ports that a Waiter under test gets. */
const USUAL_SERVICES = 18
/** Started at a time: the others would only wait. */
const STARTED_AT_ONCE = 20
const SCRAPES = 20
const REQUESTS = 2_000
/** Far more frequent than real scrapes, so that many requests coincide with one. */
const SCRAPE_PAUSE_MS = 50
/** A scrape may hold up a request for so long. */
const DELAY_MS_MAX = 20

const run = promisify(execFile)

/** `/metrics?format=prometheus`, while others send requests. */
export const growthCase: GrowthCase = {
  name: 'metrics-scrape',
  about: `${SCRAPES} scrapes of a router that serves ${USUAL_SERVICES} services (10x: ${USUAL_SERVICES * 10})`,
  unit: 'us of cpu of the router per scrape and service',
  measure: async scale => {
    const services = new SmallServices()
    const waiter = await startWaiter({ args: ['--nodes', '1', '--workers', '1'] })
    try {
      const count = USUAL_SERVICES * scale
      const names = await services.register(waiter, count)
      const ask = async (name: string): Promise<number> => {
        const startedAtMs = performance.now()
        const { status, text } = await waiter.request({ path: '/', headers: { 'x-waiter-token': name } })
        if (status !== 200) throw new Error(`${name}: ${status} ${text.slice(0, 300)}`)
        return performance.now() - startedAtMs
      }
      for (let at = 0; at < count; at += STARTED_AT_ONCE)
        await Promise.all(names.slice(at, at + STARTED_AT_ONCE).map(ask))
      const askOften = async (): Promise<number> => {
        const tookMs: number[] = []
        for (let at = 0; at < REQUESTS; at++) tookMs.push(await ask('small-0'))
        return percentileOf(tookMs, 99)
      }
      const quietP99Ms = await askOften()
      const routers = waiter.processes('router').map(({ pid }) => pid)
      const cpuBefore = cpuUsOf(routers)
      let bytes = 0
      for (let at = 0; at < SCRAPES; at++)
        bytes = (await waiter.request({ path: '/metrics?format=prometheus' })).text.length
      const cpuUs = cpuUsOf(routers) - cpuBefore
      let isOver = false
      // Scrape in a separate process, so that reading the page does not delay the measurement.
      const scrape = () => run('curl', ['-sfo', '/dev/null', `${waiter.url}/metrics?format=prometheus`])
      const scraping = (async () => {
        for (; !isOver; await pause(SCRAPE_PAUSE_MS)) await scrape()
      })()
      const scrapedP99Ms = await askOften()
      isOver = true
      await scraping
      const delayMs = scrapedP99Ms - quietP99Ms
      return {
        cost: Number((cpuUs / SCRAPES / count).toFixed(1)),
        figures: { bytes, quietP99Ms: Number(quietP99Ms.toFixed(1)), scrapedP99Ms: Number(scrapedP99Ms.toFixed(1)) },
        missed:
          delayMs > DELAY_MS_MAX
            ? [`requests take ${Math.round(delayMs)} ms longer during scrapes, ${DELAY_MS_MAX} is the goal`]
            : [],
      }
    } finally {
      await waiter.stop()
      services.remove()
    }
  },
}
