import { silentLogger } from '@waiter/base'
import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { FastPaths } from '../src/engine/fast-paths.ts'
import { cacheAnswer } from '../src/sockets/feature-probe.ts'
import { TimerWheel } from '../src/time/timer-wheel.ts'

/** The probe times out `timeOuts` times, and then answers. */
async function detect(timeOuts: number, isSupported: boolean) {
  const clock = new VirtualClock(1_000)
  const warnings: string[] = []
  const log = { ...silentLogger, warn: (_fields: unknown, message: string) => void warnings.push(message) }
  const context = { wheel: new TimerWheel(clock), log, hasStaticReads: false }
  let calls = 0
  const probe = cacheAnswer(async () => {
    if (calls++ < timeOuts) throw new Error('timed out')
    return isSupported
  })
  await new FastPaths(context, probe).detect()
  for (let minute = 0; minute < 90; minute++) {
    clock.advanceSync(60_000)
    await new Promise(resolve => setImmediate(resolve))
  }
  return { reads: context.hasStaticReads, calls, warnings: warnings.length }
}

t.test('a probe that times out is retried a limited number of times, and a result is final', async t => {
  t.strictSame(await detect(0, true), { reads: true, calls: 1, warnings: 0 })
  t.strictSame(await detect(2, true), { reads: true, calls: 3, warnings: 0 })
  t.strictSame(await detect(0, false), { reads: false, calls: 1, warnings: 1 })
  t.strictSame(await detect(100, true), { reads: false, calls: 10, warnings: 1 })
})
