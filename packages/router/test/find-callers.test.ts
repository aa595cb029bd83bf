import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { matchOrigins } from '../src/callers/find-callers.ts'

const suspect = (serviceId: string, changes = {}) => ({
  serviceId,
  hosts: ['127.0.0.1'],
  directories: [],
  matchesAnyConnection: false,
  ...changes,
})

t.test('a local connection is traced to the service whose process has opened it', async t => {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'waiter-callers-')))
  const server = createServer(socket => t.teardown(() => void socket.destroy())).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const routerPort = (server.address() as AddressInfo).port
  const accept = async () => {
    const [socket] = (await once(server, 'connection')) as [Socket]
    return { addresses: ['127.0.0.1'], clientPort: socket.remotePort!, routerPort }
  }
  const env = { PATH: process.env.PATH, WAITER_SERVICE_ID: 'front' }
  const child = spawn('bash', ['-c', `exec 3<>/dev/tcp/127.0.0.1/${routerPort}; read`], { cwd: directory, env })
  const call = await accept()
  const client = connect(routerPort, '127.0.0.1')
  const external = await accept()
  t.teardown(() => {
    child.stdin.end()
    client.destroy()
    server.close()
    rmSync(directory, { recursive: true })
  })
  t.strictSame(await matchOrigins([call, external], [suspect('other'), suspect('front')]), ['front'])
  t.strictSame(await matchOrigins([call], [suspect('renamed', { directories: [directory] })]), ['renamed'])
  t.strictSame(await matchOrigins([external], [suspect('front')]), [], 'another local client is no caller')
  t.strictSame(await matchOrigins([external], [suspect('front', { matchesAnyConnection: true })]), ['front'])
})

t.test('a request from another machine is matched by its address, also behind a proxy', async t => {
  const pods = [suspect('near', { hosts: ['192.0.2.1'] }), suspect('far', { hosts: ['192.0.2.2'] }), suspect('local')]
  const from = (...addresses: string[]) => matchOrigins([{ addresses, clientPort: 0, routerPort: 0 }], pods)
  t.strictSame(await from('192.0.2.1'), ['near'])
  t.strictSame(await from('192.0.2.2', '192.0.2.9'), ['far'])
  t.strictSame(await from('127.0.0.1', '192.0.2.9'), [])
})
