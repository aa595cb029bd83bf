import t from 'tap'
import { Departures, ENDED_PER_TURN } from '../src/engine/departures.ts'
import { TurnScheduler } from '../src/h2/index.ts'

t.test('connections with many streams end in turns, and the others at once', async t => {
  const tasks: (() => void)[] = []
  const departures = new Departures(new TurnScheduler(task => void tasks.push(task)))
  const ended: string[] = []
  const endTurn = (): string => {
    for (const task of tasks.splice(0)) task()
    return ended.splice(0).join('')
  }
  for (const name of 'abcde') departures.add(ENDED_PER_TURN / 2, () => ended.push(name))
  departures.add(0, () => ended.push('-'))
  t.equal(ended.splice(0).join(''), 'ab-')
  t.strictSame([endTurn(), endTurn(), endTurn(), tasks.length], ['cd', 'e', '', 0])
  departures.add(10 * ENDED_PER_TURN, () => ended.push('f'))
  t.strictSame(ended, ['f'])
})
