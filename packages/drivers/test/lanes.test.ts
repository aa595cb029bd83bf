import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { Lanes } from '../src/process/lanes.ts'

/** The first letter of a task's name is its owner. */
function open(count: number, names: string) {
  const lanes = new Lanes(count)
  const begun: string[] = []
  const ends = new Map<string, () => void>()
  const add = (name: string, signal = new AbortController().signal): Promise<void> =>
    lanes.run(name[0]!, signal, () => {
      begun.push(name)
      return new Promise<void>(resolve => ends.set(name, resolve))
    })
  for (const name of names.split(' ')) void add(name)
  const end = async (name: string): Promise<string> => {
    ends.get(name)!()
    await setImmediate()
    return begun.join(' ')
  }
  return { add, end, begun }
}

t.test('a lone owner uses all lanes, and a second one does not wait for them', async t => {
  const { begun, end } = open(2, 'b1 b2 b3 b4 a1 a2')
  t.strictSame(begun, ['b1', 'b2', 'a1'])
  t.equal(await end('b1'), 'b1 b2 a1', 'the limit holds again')
  t.equal(await end('a1'), 'b1 b2 a1 a2')
  t.equal(await end('a2'), 'b1 b2 a1 a2 b3')
})

t.test('with more owners than lanes, they take turns', async t => {
  const { begun, end } = open(1, 'b1 b2 b3 c1 c2 a1')
  for (let step = 0; step < 5; step++) await end(begun.at(-1)!)
  t.strictSame(begun, ['b1', 'b2', 'c1', 'a1', 'b3', 'c2'])
})

t.test('a task that gives up its wait takes no lane', async t => {
  const { add, end } = open(1, 'b1')
  const giveUp = new AbortController()
  const refused = t.rejects(add('a1', giveUp.signal), /gone/)
  void add('c1')
  giveUp.abort(new Error('gone'))
  await refused
  t.equal(await end('b1'), 'b1 c1')
})
