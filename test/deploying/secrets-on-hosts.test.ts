import { eventually } from '@waiter/testkit'
import t from 'tap'
import { untilLed } from '../support/control-nodes.ts'
import { helloService, postToken, serviceIdOf } from '../support/services.ts'
import { createHosts, untilVoters } from '../support/several-hosts.ts'
import { SteadyLoad } from '../support/steady-load.ts'

const SERVE = `exec '${process.execPath}' -e "require('http').createServer((_, s) => s.end(process.env.KEY)).listen(process.env.PORT)"`

interface Instance {
  readonly host: string
  readonly port: number
  readonly 'healthy?': boolean
}

t.test('instances on all hosts get a changed secret, also if the leader changes meanwhile', async t => {
  const hosts = createHosts(t)
  const a = await hosts.start('a')
  const b = await hosts.start('b', [a])
  await hosts.start('c', [a])
  await untilVoters(a, ['a-1', 'b-1', 'c-1'])
  const set = (value: string) =>
    b.request({
      method: 'POST',
      path: '/token-secrets?token=spread',
      body: JSON.stringify({ set: [{ name: 'KEY', value }] }),
    })
  await postToken(a, 'spread', helloService('spread', { cmd: SERVE, 'min-instances': 3, 'concurrency-level': 50 }))
  t.match(await set('first'), { status: 200 })
  const load = new SteadyLoad({ port: a.port, token: 'spread', perSecond: 20 })
  load.start()
  t.teardown(() => load.stop())
  const serviceId = await serviceIdOf(a, { 'x-waiter-token': 'spread' })
  const untilAllHave = (value: string): Promise<readonly Instance[]> =>
    eventually(async () => {
      const { status, text } = await a.request({ path: `/apps/${serviceId}` })
      const instances: readonly Instance[] = status === 200 ? JSON.parse(text).instances['active-instances'] : []
      if (instances.length < 3 || !instances.every(one => one['healthy?'])) return undefined
      const ask = ({ host, port }: Instance) => fetch(`http://${host}:${port}/`).then(one => one.text(), String)
      return (await Promise.all(instances.map(ask))).every(answer => answer === value) ? instances : undefined
    }, `all instances to have the value ${value}`)
  t.equal(new Set((await untilAllHave('first')).map(({ host }) => host)).size, 3)

  const { leaderId, term } = await untilLed(a)
  t.match(await set('second'), { status: 200 })
  await a.request({ method: 'POST', path: `/cluster/transfer-leader?node=${leaderId === 'b-1' ? 'c-1' : 'b-1'}` })
  await untilLed(a, term)
  await untilAllHave('second')
  await load.stop()
  t.has(load.figures, { succeeded: load.figures.sent }, load.figures.failures.join('\n'))
})
