import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { findAccount } from '@waiter/base/socket-account'
import t from 'tap'
import { openRelay } from '../../src/links/host-relay.ts'

const STRANGER = 65_533
const HAS_IPV6 = Object.values(networkInterfaces()).some(all => all?.some(({ address }) => address === '::1'))
/** Prints its port, sends a challenge as routers do, and answers a signature with its account. */
const ROUTER = `
process.setuid(Number(process.argv[1]))
const server = require("node:net").createServer(socket => socket.on("error", () => {}).once("data", () => {
  socket.once("data", () => socket.end(String(process.getuid()))).write(Buffer.from([0, 65, 10]))
})).listen(0, "127.0.0.1", () => console.log(server.address().port))
`

t.test('a relay signs nothing for another account', { skip: process.getuid?.() !== 0 && 'needs root' }, async t => {
  const startRouter = async (uid: number): Promise<string> => {
    const router = spawn(process.execPath, ['-e', ROUTER, String(uid)], {
      env: {},
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    t.teardown(() => void router.kill())
    return `http://127.0.0.1:${Number((await once(router.stdout, 'data'))[0])}`
  }
  const directory = t.testdir()
  // The relay tries the first line first.
  writeFileSync(join(directory, 'node.txt'), (await Promise.all([STRANGER, 0].map(startRouter))).join('\n'))
  const instance = spawn('cat', { stdio: ['pipe', 'ignore', 'ignore'] })
  t.teardown(() => void instance.kill())
  const relay = await openRelay({ links: [{ variable: 'API', claim: 'claim', key: 'key' }], directory })
  relay.serve({ pid: instance.pid!, uid: 0 })
  t.equal(await text(connect(Number(new URL(relay.environment['API']!).port), '127.0.0.1')), '0')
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
