import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo, LookupFunction } from 'node:net'
import { join } from 'node:path'
import { schedulerClock } from '@waiter/schedulers'
import t from 'tap'
import { ApiClient } from '../../src/kubernetes/api/api-client.ts'
import { chooseApiProxy, openConnection } from '../../src/kubernetes/api/connection.ts'

const TEXT = `current-context: süd
clusters: [{name: one, cluster: {server: "https://cluster.example"}}]
contexts: [{name: süd, context: {cluster: one, namespace: shop}}]
`

t.test('a kubeconfig is decoded like other files of users', async t => {
  const directory = t.testdir({ wide: Buffer.from(`\uFEFF${TEXT}`, 'utf16le'), latin: Buffer.from(TEXT, 'latin1') })
  const connection = await openConnection({ kubeconfig: join(directory, 'wide') })
  connection.close()
  t.equal(connection.namespace, 'shop')
  await t.rejects(openConnection({ kubeconfig: join(directory, 'latin') }), /latin: line 1, column 19 is not UTF-8/)
})

t.test('the proxy is the one that kubectl would use, except in a pod', async t => {
  const HTTPS_PROXY = 'proxy.example:3128'
  const cases: [server: string, environment: NodeJS.ProcessEnv, proxy: string | undefined][] = [
    ['https://cluster.example', { HTTPS_PROXY, https_proxy: 'other.example' }, HTTPS_PROXY],
    ['https://[2001:db8::1]:6443', { https_proxy: HTTPS_PROXY, NO_PROXY: '192.0.2.0/24' }, HTTPS_PROXY],
    ['https://[2001:db8::1]:6443', { HTTPS_PROXY, NO_PROXY: '2001:db8::/32' }, undefined],
    ['https://cluster.example', { HTTPS_PROXY, no_proxy: '.example' }, undefined],
    ['https://cluster.example', { HTTP_PROXY: HTTPS_PROXY, ALL_PROXY: HTTPS_PROXY }, undefined],
    ['http://cluster.example', { HTTPS_PROXY, HTTP_PROXY: HTTPS_PROXY }, undefined],
    ['https://127.0.0.1:6443', { HTTPS_PROXY }, undefined],
    ['https://cluster.example', { HTTPS_PROXY, KUBERNETES_SERVICE_HOST: '192.0.2.1' }, undefined],
  ]
  for (const [server, environment, proxy] of cases)
    t.equal(chooseApiProxy(new URL(server), environment)?.host, proxy, `${server} ${JSON.stringify(environment)}`)
})

t.test('a call goes directly at first, and then in turn through the proxy until one route has worked', async t => {
  const asked: (string | undefined)[] = []
  await using proxy = createServer().on('connect', ({ url }, socket) => {
    asked.push(url)
    socket.end('HTTP/1.1 403 Forbidden\r\n\r\n')
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  const HTTPS_PROXY = `127.0.0.1:${(proxy.address() as AddressInfo).port}`
  const connection = await openConnection({ kubeconfig: join(t.testdir({ file: TEXT }), 'file') }, { HTTPS_PROXY })
  const { signal } = new AbortController()
  const lookup: LookupFunction = (host, _, done) => done(new Error(`no route to ${host}`), '')
  const options: typeof connection.options = async kind => ({ ...(await connection.options(kind)), lookup })
  const api = new ApiClient({ connection: { ...connection, options }, clock: schedulerClock, signal })
  const direct = await connection.options('call')
  for (const failure of [/no route/, /403/, /no route/]) await t.rejects(api.open('/api', {}, signal), failure)
  connection.noteResult(direct, true)
  for (const attempt of ['first', 'second']) await t.rejects(api.open('/api', {}, signal), /no route/, attempt)
  connection.close()
  t.strictSame(asked, ['cluster.example:443'])
})
