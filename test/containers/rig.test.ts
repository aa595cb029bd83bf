// The other tests rely on these properties of their environment.
import { networkInterfaces } from 'node:os'
import t from 'tap'
import { addHost, engine, IMAGES } from './fixture.ts'

t.test('each host has an engine with its own storage, and only one registry is open', async t => {
  const other = await addHost('b')
  await other.pull(IMAGES.web)
  t.equal((await other.api('GET', '/images/json')).length, 1)
  t.strictSame(await engine.api('GET', '/images/json'), [])
  await t.rejects(engine.pull(IMAGES.private), /unauthorized|no basic auth/)
  const links = Object.keys(networkInterfaces()).filter(name => name !== 'docker0')
  t.strictSame(
    links.sort(),
    ['host-b', 'hosts', 'lo'].filter(name => links.includes(name)),
    'no link leads to the machine',
  )
})
