import { getPriority, setPriority } from 'node:os'
import { openLoopTimes } from '@waiter/base/node'
import { eventually, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { MAY_ISOLATE } from '../support/other-user.ts'
import { helloService, postToken } from '../support/services.ts'
import { createHosts } from '../support/several-hosts.ts'

const skip = !MAY_ISOLATE && 'needs root on Linux'
const withNice = (nice: number): string[] => ['nice', '-n', String(nice - getPriority())]
const WITHOUT_RIGHT = ['prlimit', '--nice=0', 'setpriv', '--bounding-set=-sys_nice']

for (const [name, wrapper, expected] of [
  ['routers go before the other processes of Waiter', withNice(0), { router: -5, control: 0 }],
  ['a nice value that the operator has chosen stays', withNice(1), { router: 1, control: 1 }],
  ['without the right, routers serve as they are', [...withNice(0), ...WITHOUT_RIGHT], { router: 0, control: 0 }],
] as const)
  t.test(name, { skip }, async t => {
    await using waiter = await startWaiter({ wrapper, args: ['--workers', '2'] })
    await postToken(waiter, 'hello', helloService('hello'))
    t.equal((await waiter.request({ headers: { host: 'hello' } })).status, 200)
    const niceOf = (role: 'router' | 'control'): number[] => waiter.processes(role).map(({ pid }) => getPriority(pid))
    t.strictSame(niceOf('router'), [expected.router, expected.router])
    t.strictSame(niceOf('control'), [expected.control])
  })

t.test('routers do not go before a control node that could lose an election', { skip }, async t => {
  const hosts = createHosts(t)
  const options = { wrapper: withNice(0) }
  const first = await hosts.start('a', [], ['--nodes', '1'], options)
  const onlyRouter = await hosts.start('b', [first], ['--roles', 'router'], options)
  const niceOf = (host: typeof first): number => getPriority(host.processes('router')[0]!.pid)
  t.strictSame([first, onlyRouter].map(niceOf), [-5, -5], 'a single control node has no rival')

  const second = await hosts.start('c', [first], ['--nodes', '1'], options)
  await eventually(() => niceOf(first) === 0 || undefined, 'the first router to give up its priority')
  t.strictSame([second, onlyRouter].map(niceOf), [0, -5])

  await using three = await startWaiter({ ...options, args: ['--nodes', '3', '--workers', '1'] })
  const values = three.processes('router').map(({ pid }) => getPriority(pid))
  t.strictSame(values, [0, 0, 0], 'three control nodes on one host are rivals too')
})

t.test('the waits of a preferred thread count three times, so that a router still rests', { skip }, async t => {
  const [readTimes, own] = [openLoopTimes(), getPriority()]
  t.teardown(() => setPriority(own))
  const before = readTimes().coreWaitMs
  t.ok(before > 0, 'this thread has waited for a core since its start')
  setPriority(-5)
  t.ok(readTimes().coreWaitMs >= 3 * before)
})
