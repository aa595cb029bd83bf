import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, freePort, type StartedWaiter } from '@waiter/testkit'
import t from 'tap'
import { helloService, postToken } from '../support/services.ts'
import { createHosts, membersOf } from '../support/several-hosts.ts'

const untilStatus = (waiter: StartedWaiter, token: string, status: number) =>
  eventually(
    async () => (await waiter.request({ headers: { 'x-waiter-token': token } })).status === status || undefined,
    `${status} for ${token}`,
    { everyMs: 100 },
  )

t.test('a router that outlives a restore follows the new cluster', async t => {
  const hosts = createHosts(t)
  const fixedPort = ['--cluster-port', String(await freePort())]
  const first = await hosts.start('a', [], fixedPort)
  await postToken(first, 'shop', helloService('shop'))
  const { body } = await first.request({ path: '/cluster/snapshot' })
  await first.stop()
  // The restart raises the term above that of a new cluster.
  const second = await hosts.start('a', [], fixedPort)
  const router = await hosts.start('b', [second], ['--roles', 'router'])
  await postToken(router, 'later', helloService('later'))
  await postToken(router, 'shop', helloService('shop', { maintenance: { message: 'closed' } }))
  await second.stop()

  rmSync(hosts.directoryOf('a'), { recursive: true })
  const restored = await hosts.start('a', [], [...fixedPort, '--secret-file', hosts.secretFile])
  t.match(await restored.request({ method: 'POST', path: '/cluster/restore', body }), { status: 200 })
  await t.resolves(untilStatus(router, 'shop', 200), 'the restored token starts its service')
  await t.resolves(untilStatus(router, 'later', 404), 'a token that the snapshot lacks is gone')
  await postToken(router, 'later', helloService('shop'))
  await t.resolves(untilStatus(restored, 'later', 200), 'the router can write')
  const [{ host = '' } = {}] = await membersOf(restored)
  const isRecorded = () => readFileSync(join(hosts.directoryOf('b'), 'controls.json'), 'utf8').includes(host)
  await t.resolves(eventually(() => isRecorded() || undefined, 'the new members to be on disk'))
  await router.stop()
})
