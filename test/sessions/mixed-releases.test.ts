// Too long for CI, which has test/sessions/guessed-affinity.test.ts.
/** Sessions in a cluster with hosts of 0.5.0, whose routers know no guessed `affinity` and bind every client. */
import { eventually, isRunning, type StartedWaiter } from '@waiter/testkit'
import t from 'tap'
import { untilLed } from '../support/control-nodes.ts'
import { unpackPrograms } from '../support/released.ts'
import { createHosts, untilVoters } from '../support/several-hosts.ts'
import { arrive, deployLoginApp, routersOf, Visitor } from './login-app.ts'

const TWO = { 'min-instances': 2 }

t.setTimeout(900_000)
const programs = unpackPrograms('0.5.0')
const hosts = createHosts(t)
const released = await hosts.start('a', [], [], programs.options)
const [current, third] = await Promise.all([hosts.start('b', [released]), hosts.start('c', [released])])
await untilVoters(released, ['a-1', 'b-1', 'c-1'])
const routers = routersOf(released, current, third)
const commands = { released: { url: current.url, programs: programs.path }, current: { url: released.url } }

async function lead(heir: StartedWaiter): Promise<void> {
  const node = heir.nodes[0]!.id
  const { leaderId, term } = await untilLed(heir)
  if (leaderId === node) return
  await heir.request({ method: 'POST', path: `/cluster/transfer-leader?node=${node}` })
  await untilLed(heir, term)
}

/** Returns whether the first page of a version binds a client at a router of 0.5.0, and at one of this release. */
const bindsAtOnce = (token: string, version: string): Promise<boolean[]> =>
  Promise.all(
    [released, current].map(async waiter => {
      const { visitor } = await arrive(routersOf(waiter), token, '/', page => page.version === version)
      return visitor.isBound
    }),
  )

/** Logs in at one router, and returns a visitor with those cookies who uses all routers. */
async function logIn(waiter: StartedWaiter, token: string, version: string) {
  const login = await arrive(routersOf(waiter), token, '/login', page => page.version === version)
  const visitor = new Visitor(routers, token)
  visitor.keep([...login.visitor.cookies.values()])
  return { visitor, pid: login.pid }
}

for (const [name, leader] of Object.entries({ released, current })) {
  t.test(`a token of 0.5.0 binds every client, while the ${name} programs lead`, { timeout: 400_000 }, async t => {
    await lead(leader)
    const token = `earlier-${name}`
    await deployLoginApp(commands.released, { token, version: '1', settings: TWO })
    t.strictSame(await bindsAtOnce(token, '1'), [true, true])
    const { visitor, pid } = await arrive(routers.toReversed(), token, '/', () => true)
    await deployLoginApp(commands.current, { token, version: '2', settings: TWO })
    t.strictSame(await bindsAtOnce(token, '2'), [true, true], 'also after a deployment with this release')
    t.strictSame(await visitor.listPids(), [pid], 'a session without a login stays on its version')
  })

  t.test(`a guess keeps its logins, while the ${name} programs lead`, { timeout: 400_000 }, async t => {
    const token = `guessed-${name}`
    await deployLoginApp(commands.current, { token, version: '1', settings: TWO })
    t.strictSame(await bindsAtOnce(token, '1'), [true, false])
    const logins = [await logIn(released, token, '1'), await logIn(current, token, '1')]
    await deployLoginApp(commands.released, { token, version: '2' })
    const visit = await arrive(routersOf(current), token, '/', page => page.version === '2')
    t.notOk(visit.visitor.isBound, 'the command of 0.5.0 keeps the guess')
    await deployLoginApp(commands.current, { token, version: '3' })
    await deployLoginApp(commands.released, { token, version: '4', settings: { affinity: 'cookie' } })
    t.strictSame(await bindsAtOnce(token, '4'), [true, true], "an owner's key counts with that command too")
    if (leader === current)
      await eventually(() => !isRunning(visit.pid) || undefined, 'the version without a session to stop', {
        timeoutMs: 180_000,
      })
    for (const { visitor, pid } of logins) t.strictSame(await visitor.listPids(), [pid])
  })
}
