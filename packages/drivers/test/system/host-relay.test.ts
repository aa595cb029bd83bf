import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { networkInterfaces } from 'node:os'
import { findAccount } from '@waiter/base/socket-account'
import t from 'tap'
import { noteRelay, watchEarlierRelays } from '../../src/links/relay-notes.ts'

const HAS_IPV6 = Object.values(networkInterfaces()).some(all => all?.some(({ address }) => address === '::1'))

t.test('the next process of Waiter ends an instance whose relay has ended', async t => {
  const directory = t.testdir()
  const start = () => {
    const child = spawn('cat', { stdio: ['pipe', 'ignore', 'ignore'] })
    t.teardown(() => void child.kill())
    return child
  }
  const [before, after, spared] = [0, 1, 2].map(() => {
    const [relay, instance] = [start(), start()]
    return { relay, instance, note: noteRelay(directory, relay.pid!, instance.pid!), ended: once(instance, 'exit') }
  })
  before!.relay.kill()
  await once(before!.relay, 'exit')
  const stopping = new AbortController()
  t.teardown(() => stopping.abort())
  watchEarlierRelays(directory, stopping.signal)
  t.strictSame(await before!.ended, [null, 'SIGKILL'])
  after!.relay.kill()
  t.strictSame(await after!.ended, [null, 'SIGKILL'])
  t.strictSame(
    readdirSync(directory).map(name => `${directory}/${name}`),
    [spared!.note],
  )
  spared!.instance.stdin.end()
  t.strictSame(await spared!.ended, [0, null])
})

for (const [host, skip] of [
  ['127.0.0.1', false],
  ['127.0.9.2', false],
  ['::1', !HAS_IPV6 && 'optional: needs IPv6'],
] as const)
  t.test(`the account of a server on ${host} is found`, { skip }, async t => {
    const server = createServer().listen(0, host)
    await once(server, 'listening')
    const client = connect((server.address() as AddressInfo).port, host)
    const [[accepted]] = await Promise.all([once(server, 'connection'), once(client, 'connect')])
    t.equal(await findAccount(client), process.getuid!())
    for (const socket of [client, accepted as Socket]) socket.destroy()
    server.close()
  })
