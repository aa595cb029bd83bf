import t from 'tap'
import { describeClocks, findBetterLeaders } from '../src/clocks/judge-clocks.ts'

/** The readings of the nodes a, b, c … on hosts of their own, from seconds. */
const readingsOf = (seconds: readonly (number | undefined)[]) =>
  seconds.map((ahead, at) => ({ nodeId: 'abcde'[at]!, hostId: String(at), aheadMs: ahead && ahead * 1_000 }))

t.test('a leader hands over only to a majority that refuses it and agrees', async t => {
  for (const [seconds, heirs] of [
    [[0], ''],
    [[0, 120], ''],
    [[0, 0, 120], ''],
    [[0, -120, -121], 'bc'],
    [[0, 120, -120], ''],
    [[0, 120, undefined], ''],
    [[0, 0, 90, 100, 110], 'cde'],
    [[0, 0, 90, 100, undefined], ''],
  ] as const)
    t.equal(findBetterLeaders(readingsOf(seconds)).join(''), heirs, seconds.join(' '))
})

t.test('a host names the clock that differs from most, or the difference if there is no majority', async t => {
  for (const [seconds, expected] of [
    [[0, 0, undefined], undefined],
    [[0, 0, 120], 'The clock of c is 120 s ahead of the clocks of most hosts.'],
    [[0, 120, 120], 'The clock of a (this host) is 120 s behind the clocks of most hosts.'],
    [[0, -120], 'The clock of b is 120 s behind that of a (this host).'],
    [[0, 120, undefined], 'The clock of b is 120 s ahead of that of a (this host).'],
  ] as const)
    t.equal(describeClocks('a', readingsOf(seconds).slice(1))?.split(' Hosts refuse')[0], expected)
  const oneHost = ['b-1', 'b-2', 'b-3'].map(nodeId => ({ nodeId, hostId: 'b', aheadMs: 120_000 }))
  t.match(describeClocks('a', oneHost), /^The clock of b-1 is 120 s ahead of that of a \(this host\)\. Hosts/)
})
