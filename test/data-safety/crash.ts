import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { Site } from './site.ts'

/**
 * Makes the worker that moves a seed's files wait before one of its changes, as `crash-point.mjs` describes.
 *
 * @returns `reach`, which waits until the worker is there or the work has ended, and `end`, which kills a waiting worker
 */
export function planCrash(site: Site, change: number): { reach(work: Promise<unknown>): Promise<void>; end(): void } {
  const [order, changes, crashed] = ['crash-at', 'changes', 'crashed'].map(name => join(site.directory, name))
  for (const file of [changes!, crashed!]) rmSync(file, { force: true })
  writeFileSync(order!, String(change))
  const end = (): void => rmSync(order!, { force: true })
  const reach = async (work: Promise<unknown>): Promise<void> => {
    let isDone = false
    void work.finally(() => (isDone = true)).catch(() => undefined)
    while (!isDone && !existsSync(crashed!)) await delay(200)
    if (!existsSync(crashed!)) {
      site.note(`The move has ended after ${existsSync(changes!) ? readFileSync(changes!).length : 0} changes.`)
      return end()
    }
    await delay(20)
    const point = readFileSync(crashed!, 'utf8')
    site.note(`The worker stops before its change ${change}: ${point}`)
    site.count('crashes in a move')
    site.count(`crash before ${point}`)
  }
  return { reach, end }
}
