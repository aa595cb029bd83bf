import { execFileSync } from 'node:child_process'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import { onEachFullCollection } from '../src/node/garbage-collections.ts'

t.test('full collections are noticed, and young ones are not', async t => {
  setFlagsFromString('--expose-gc')
  const gc = runInNewContext('gc')
  let count = 0
  // This ends any full collection that V8 has begun by itself.
  gc()
  await nextTurn()
  onEachFullCollection(() => void count++)
  const collect = async (type: string): Promise<number> => {
    count = 0
    gc({ type })
    for (let turns = 0; turns < 5; turns++) await nextTurn()
    return count
  }
  t.strictSame(
    [await collect('major'), await collect('minor'), await collect('minor'), await collect('major')],
    [1, 0, 0, 1],
  )
})

t.test('hurried young collections come more often, until a second after the last call', async t => {
  const program = `
    import { mock } from 'node:test'
    import { setImmediate as nextTurn } from 'node:timers/promises'
    import { GCProfiler } from 'node:v8'
    import { hurryYoungCollections } from '${import.meta.resolve('../src/node/garbage-collections.ts')}'
    async function count() {
      const profiler = new GCProfiler()
      profiler.start()
      for (let turns = 0; turns < 2_000; turns++) {
        globalThis.garbage = new Array(8_000).fill(0)
        await nextTurn()
      }
      return profiler.stop().statistics.length
    }
    mock.timers.enable({ apis: ['setTimeout'] })
    const usual = await count()
    for (let calls = 0; calls < 2; calls++) {
      hurryYoungCollections()
      mock.timers.tick(999)
    }
    const hurried = await count()
    mock.timers.tick(1)
    console.log(JSON.stringify({ usual, hurried, after: await count() }))`
  const flags = ['--min-semi-space-size=8', '--max-semi-space-size=8', '--input-type=module', '--eval']
  const printed = execFileSync(process.execPath, [...flags, program], { encoding: 'utf8' })
  const { usual, hurried, after } = JSON.parse(printed)
  t.ok(hurried > 2 * usual && hurried > 2 * after, printed)
})
