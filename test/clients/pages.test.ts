/** What a page can do with its visitor's login, in Chromium. packages/api/test/access-table.test.ts has the whole table. */
import { createHash } from 'node:crypto'
import { fileURLToPath } from 'node:url'
import { backendCommand, makeCertificate, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { startBrowser } from '../support/browser.ts'
import { missing } from '../support/programs.ts'
import { describeService } from '../support/services.ts'

const CMD = `${backendCommand(fileURLToPath(new URL('../support/browser-backend.ts', import.meta.url)))} $PORT0`
const [SITE, NOTES, FOREIGN] = ['site.example', 'notes.example', 'page.test']
const SERVICE = describeService(CMD, { 'concurrency-level': 20, 'max-instances': 1, 'permitted-user': '*' })
const DESCRIPTION = { 'x-waiter-cmd': CMD, 'x-waiter-cpus': '0.1', 'x-waiter-mem': '128', 'x-waiter-version': '1' }

const ATTEMPTS: Record<string, readonly [path: string, options: object]> = {
  'another token': ['/', { headers: { 'x-waiter-token': NOTES } }],
  'another token by POST': ['/', { method: 'POST', headers: { 'x-waiter-token': NOTES } }],
  'two tokens': ['/', { headers: { 'x-waiter-token': `${SITE},${NOTES}` } }],
  'a command': ['/', { headers: DESCRIPTION }],
  'a command in disguise': ['/', { headers: { ...DESCRIPTION, 'user-agent': 'curl/8.0', 'accept-language': '' } }],
  'a ping of a command': ['/waiter-ping', { headers: DESCRIPTION }],
  'a ping of another token': ['/waiter-ping', { headers: { 'x-waiter-token': NOTES } }],
  'the id of another token': ['/service-id', { headers: { 'x-waiter-token': NOTES } }],
  'reading another token': [`/token?token=${NOTES}`, {}],
}
const REFUSED = Object.fromEntries(Object.keys(ATTEMPTS).map(name => [name, 403]))
const statusOf = (path: string, options: object = {}): string =>
  `(await fetch(location.origin + ${JSON.stringify(path)}, ${JSON.stringify({ ...options, referrerPolicy: 'no-referrer' })})).status`
const TRY_ALL = `(async () => ({${Object.entries(ATTEMPTS).map(([name, attempt]) => `"${name}": ${statusOf(...attempt)}`)}}))()`
const USE_OWN = `(async () => [${statusOf('/')}, ${statusOf('/', { headers: { 'x-waiter-token': SITE } })}, (await socket()).echoed])()`

t.test('pages in Chromium', { skip: missing('chromium') }, async t => {
  const { cert, key } = await makeCertificate({ names: [SITE], days: 2 })
  const directory = t.testdir({ 'tls.pem': cert, 'tls.key': key })
  const certificates = [{ cert: `${directory}/tls.pem`, key: `${directory}/tls.key` }]
  const browser = await startBrowser(['--host-resolver-rules=MAP * 127.0.0.1', '--ignore-certificate-errors'])
  t.teardown(() => browser.close())
  const keys = [{ user: 'alice', sha256: createHash('sha256').update('key-of-alice').digest('hex') }]

  // A browser is asked for a key over HTTP only if the name has no certificate.
  for (const [title, hasKeys, schemes] of [
    ['with one user', false, ['http', 'https']],
    ['with API keys over HTTP', true, ['http']],
    ['with API keys over HTTPS', true, ['https']],
  ])
    await t.test(title, async t => {
      const logins = hasKeys ? { 'authenticator-config': { kind: 'api-keys', 'api-keys': { keys } } } : {}
      const tls = schemes.includes('https') ? { 'server-options': { 'ssl-port': 0, certificates } } : {}
      const waiter = await startWaiter({ config: { ...tls, ...logins } })
      t.teardown(() => waiter.stop())
      const headers = hasKeys ? { authorization: 'Bearer key-of-alice' } : {}
      const user = (await waiter.request({ path: '/waiter-auth', headers })).text
      for (const token of [SITE, NOTES]) {
        const body = JSON.stringify({ ...SERVICE, 'run-as-user': user })
        t.equal((await waiter.request({ method: 'POST', path: `/token?token=${token}`, headers, body })).status, 200)
      }
      const login = hasKeys ? 'alice:key-of-alice@' : ''
      for (const scheme of schemes) {
        const port = scheme === 'http' ? waiter.port : new URL(waiter.nodes[0]?.https ?? '').port
        const page = await browser.open(`${scheme}://${login}${SITE}:${port}/page`)
        t.strictSame(await page.evaluate(USE_OWN), [200, 200, 'hello'], `${scheme}: the page uses its own service`)
        t.strictSame(await page.evaluate(TRY_ALL), REFUSED, `${scheme}: it uses nothing else`)
        if (hasKeys) {
          await page.call('Network.clearBrowserCookies', {})
          t.strictSame(await page.evaluate(TRY_ALL), REFUSED, `${scheme}: nor with the cached password alone`)
        }
        // Cookies ignore ports. With one, the next page would not be asked for the password.
        await page.call('Network.clearBrowserCookies', {})
        await page.close()
      }
      if (hasKeys) return
      // After DNS rebinding, any document of this origin is as good as the attacker's.
      t.strictSame(
        await browser.evaluate(`http://${FOREIGN}:${waiter.port}/waiter-auth`, TRY_ALL),
        REFUSED,
        'a foreign name',
      )
    })
})
