import { setTimeout as pause } from 'node:timers/promises'
import { within } from '@waiter/testkit'
import { startBrowser } from '../../test/support/browser.ts'

/** A browser goes on starting after its first tab has opened. */
const BROWSER_START_MS = 5_000
/** Resolves after the first frame that has rows. */
const USABLE = `new Promise(resolve => {
  const look = () => document.querySelector('tbody a') ? setTimeout(() => resolve(performance.now())) : requestAnimationFrame(look)
  requestAnimationFrame(look)
})`

/** Milliseconds from each navigation until the list is drawn, with an empty browser cache. */
export async function timePageLoads(url: string, loads: number): Promise<number[]> {
  const browser = await startBrowser(['--window-size=1400,900'])
  try {
    const page = await browser.open(`${url}/status`)
    await pause(BROWSER_START_MS)
    const times: number[] = []
    while (times.length < loads) {
      await page.call('Network.clearBrowserCache', {})
      await page.follow(`location.replace('/')`)
      times.push(Math.round(Number(await within(page.evaluate(USABLE), 'the list'))))
      await page.follow(`location.replace('/status')`)
    }
    return times
  } finally {
    await browser.close()
  }
}
