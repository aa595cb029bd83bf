/** Addresses of versions during a rolling upgrade from 0.5.0, whose routers know none. */
import { eventually, type StartedWaiter } from '@waiter/testkit'
import t from 'tap'
import { unpackPrograms } from '../support/released.ts'
import { createHosts } from '../support/several-hosts.ts'
import { manageToken } from '../support/tagged-token.ts'

t.setTimeout(240_000)

t.test('no address is issued before all routers know it, and none is answered by other code', async t => {
  const hosts = createHosts(t)
  const released = await hosts.start('a', [], [], unpackPrograms('0.5.0').options)
  const current = await hosts.start('b', [released])
  const shop = manageToken(current, 'shop')
  await manageToken(released, 'shop').write('old')
  await shop.write('new')
  t.strictSame((await shop.history()).flatMap(Object.keys).includes('address'), false)
  await t.rejects(shop.tag('v1', { version: 'old' }), /409.*Upgrade all hosts first/s)
  t.match((await current.request({ headers: { host: 'shop.localhost' } })).text, /^new /)

  const ask = async (waiter: StartedWaiter, name: string): Promise<string[]> => {
    const all = [{ host: `${name}.localhost` }, { 'x-waiter-token': name }].map(headers => waiter.request({ headers }))
    return (await Promise.all(all)).map(({ status, text }) => (status === 200 ? text.split(' ')[0]! : String(status)))
  }
  for (const name of ['shop---v1', 'shop---0123456789']) t.strictSame(await ask(released, name), ['400', '404'])

  await released.stop()
  const upgraded = await hosts.start('a')
  const address = await eventually(
    async () => (await shop.history().catch(() => []))[1]?.address,
    'the address of the version that 0.5.0 has written',
  )
  await shop.tag('v1', { version: address.id })
  for (const waiter of [upgraded, current])
    for (const name of [address.token, 'shop---v1']) t.strictSame(await ask(waiter, name), ['old', 'old'])
})
