import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import { onEachFullCollection, openYoungCollector } from '../src/node/garbage-collections.ts'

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

t.test('no young collection is forced while V8 marks a growing heap', async t => {
  const collectYoung = openYoungCollector()
  let [isForced, isOver] = [false, false]
  globalThis.gc = () => {
    isForced = true
  }
  onEachFullCollection(() => {
    isOver = true
  })
  const asks = (): boolean => {
    isForced = false
    collectYoung()
    return isForced
  }
  const kept = []
  t.equal(asks(), true, 'before the marking')
  for (let turns = 0; turns < 20_000 && asks(); turns++) {
    kept.push(Array.from({ length: 200 }, () => ({})))
    isOver = false
    await nextTurn()
  }
  t.equal(asks(), false, 'during it')
  setFlagsFromString('--expose-gc')
  runInNewContext('gc')()
  while (!isOver) await nextTurn()
  t.equal(asks(), true, 'after it')
})
