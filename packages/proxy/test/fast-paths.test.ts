import { silentLogger } from '@waiter/base'
import { VirtualClock } from '@waiter/testkit/clock'
import t from 'tap'
import { FastPaths } from '../src/engine/fast-paths.ts'
import type { WriteRequestConstructor } from '../src/sockets/direct-writes.ts'
import { cacheAnswer } from '../src/sockets/feature-probe.ts'
import { TimerWheel } from '../src/time/timer-wheel.ts'

class WriteRequest {}

/** Both probes time out `timeOuts` times, and then answer. */
async function detect(timeOuts: number, isSupported: boolean) {
  const clock = new VirtualClock(1_000)
  const warnings: string[] = []
  const log = { ...silentLogger, warn: (_fields: unknown, message: string) => void warnings.push(message) }
  const context = { wheel: new TimerWheel(clock), log, hasStaticReads: false, directWrites: null }
  let calls = 0
  const probe = <Answer>(answer: Answer) => {
    let left = timeOuts
    return cacheAnswer(async () => {
      calls += 1
      if (left-- > 0) throw new Error('timed out')
      return answer
    })
  }
  const supportsStaticReads = probe(isSupported)
  const findDirectWrites = probe<WriteRequestConstructor | null>(isSupported ? WriteRequest : null)
  await new FastPaths(context, { supportsStaticReads, findDirectWrites }).detect()
  for (let minute = 0; minute < 90; minute++) {
    clock.advanceSync(60_000)
    await new Promise(resolve => setImmediate(resolve))
  }
  return { reads: context.hasStaticReads, writes: context.directWrites, calls, warnings: warnings.length }
}

t.test('a probe that times out is retried a limited number of times, and a result is final', async t => {
  t.strictSame(await detect(0, true), { reads: true, writes: WriteRequest, calls: 2, warnings: 0 })
  t.strictSame(await detect(2, true), { reads: true, writes: WriteRequest, calls: 6, warnings: 0 })
  t.strictSame(await detect(0, false), { reads: false, writes: null, calls: 2, warnings: 2 })
  t.strictSame(await detect(100, true), { reads: false, writes: null, calls: 20, warnings: 1 })
})
