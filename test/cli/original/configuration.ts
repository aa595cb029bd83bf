import { createServer } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { makeCertificate } from '@waiter/testkit'
import type { Test } from 'tap'
import { chooseProxy } from '../../../packages/cli/src/http/choose-proxy.ts'
import { serve } from './serve.ts'
import type { TwoClusters } from './two-clusters.ts'

export function testConfiguration(t: Test, clusters: TwoClusters): void {
  t.test('old configuration files', t => testOldFiles(t, clusters))
  t.test('one cluster is down', t => testClusterDown(t, clusters))
  t.test('proxy and .netrc', t => testProxy(t, clusters))
  t.test('hosts that bypass the proxy', testNoProxy)
}

async function testOldFiles(t: Test, { apart, file, east, west }: TwoClusters): Promise<void> {
  for (const cluster of ['east', 'west']) await apart(`-c ${cluster} create both --cpus 1`)
  const site = file('site.json', {
    defaults: {},
    http: { retries: 99, 'read-timeout': 1e9 },
    clusters: [{ name: 'east', url: east.url }],
  })
  const own = JSON.stringify({ 'additional-clusters': [{ name: 'süd', url: west.url, comment: 'x' }] })
  file('own.json', Buffer.from(`\uFEFF${own}`, 'utf16le'))
  const merged = await apart('-C own.json show both', { env: { WAITER_SITE_CONFIG: site } })
  t.match(merged, { code: 0, stdout: /both in süd.*both in east/s, stderr: /site.json: defaults: unknown key/ })
  t.match(merged.stderr, /own.json: additional-clusters.0.comment: unknown key/)
  file('own.json', Buffer.from(own, 'latin1'))
  t.match(await apart('-C own.json -c süd show both'), { code: 1, stderr: /own.json: line 1, column 35 is not UTF-8/ })
  file('off.json', { clusters: [{ name: 'dev', url: west.url, disabled: true }] })
  t.match(await apart('-C off.json -c dev show both'), { code: 0, stdout: /both in dev/ })
  t.match(await apart('-C off.json show both'), { code: 1, stderr: /at least one cluster/ })
}

async function testClusterDown(t: Test, { apart, file, east }: TwoClusters): Promise<void> {
  const url = await serve(
    t,
    createServer(request => request.socket.destroy()),
  )
  file('down.json', {
    http: { retries: 0 },
    clusters: [
      { name: 'west', url },
      { name: 'east', url: east.url, 'default-for-create': true },
    ],
  })
  t.match(await apart('-C down.json create half --cpus 1'), { code: 1, stderr: /--cluster east creates it/ })
  for (const line of [
    'create half --cpus 1 --original',
    'update half --cpus 2',
    'show half --json',
    'tokens',
    'stop half later',
  ])
    t.match(await apart(`-C down.json ${line}`), { code: 0, stderr: /connection error with west/ }, line)
  t.match(await apart('-C down.json delete half --all-clusters'), { code: 1, stdout: /deleted half in east/ })
  t.match(await apart('-C down.json show half'), { code: 1 })
}

async function testProxy(t: Test, { apart, file, east, west, directory }: TwoClusters): Promise<void> {
  const seen: string[] = []
  const certificate = await makeCertificate({ names: ['localhost'] })
  setDefaultCACertificates([...getCACertificates(), certificate.cert])
  const secure = createHttpsServer(certificate, (_, response) => response.end('[{"token": "tunnelled"}]'))
  const proxy = createServer(({ url = '', headers }, response) => {
    seen.push(`${new URL(url).origin} ${atob(headers.authorization?.slice('Basic '.length) ?? '')}`)
    response.end('[]')
  }).on('connect', ({ headers }, socket) => {
    if (headers['proxy-authorization'] !== `Basic ${btoa('me:100%')}`) socket.end('HTTP/1.1 407 No\r\n\r\n')
    else socket.write('HTTP/1.1 200 OK\r\n\r\n', () => secure.emit('connection', socket))
  })
  const address = await serve(t, proxy)
  const netrc = file(
    'netrc',
    '# machine\nmacdef init\nmachine 127.0.0.1 login no\n\nmachine 127.0.0.1\n login ada password "a \\"b#"\ndefault login all',
  )
  await apart('tokens --all', { env: { http_proxy: address, no_proxy: '', NETRC: `${directory}/${netrc}` } })
  t.strictSame(seen.splice(0).sort(), [east, west].map(({ url }) => `${url} ada:a "b#`).sort())
  await apart('tokens --all', { env: { http_proxy: address, no_proxy: new URL(east.url).host } })
  t.strictSame(seen.splice(0), [`${west.url} `])
  for (const mistake of ['password two words', 'password', 'stray']) {
    file(netrc, `machine 127.0.0.1 login ada ${mistake}\ndefault login all password s3cret`)
    await apart('-c east tokens --all', { env: { http_proxy: address, NETRC: `${directory}/${netrc}` } })
    t.match(seen.pop(), / ada:(?!s3cret)/, `after "${mistake}", the next entry's password is not sent`)
  }
  const url = `https://${address.replace('127.0.0.1', 'localhost')}`
  const tunnel = (password: string) =>
    apart('tokens --all', { url, env: { https_proxy: `me:${password}@${address}`, no_proxy: '' } })
  for (const password of ['100%25', '100%']) t.match(await tunnel(password), { code: 0, stdout: /tunnelled/ })
  t.match(await tunnel('s3cret'), { code: 1, stderr: /^(?!.*s3cret).*through the proxy.*407/s })
}

async function testNoProxy(t: Test): Promise<void> {
  const environment = { HTTP_PROXY: 'proxy.example:3128', NO_PROXY: 'a.example, .b.example,192.0.2.0/24,x/99' }
  for (const host of ['a.example', 'w.a.example:81', 'w.b.example', '192.0.2.7', 'localhost:81'])
    t.equal(chooseProxy(`http://${host}`, environment), undefined, host)
  for (const host of ['aa.example', '198.51.100.1'])
    t.equal(chooseProxy(`http://${host}`, environment)?.host, 'proxy.example:3128', host)
  t.equal(chooseProxy('https://aa.example', environment), undefined)
}
