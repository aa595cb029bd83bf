import t from 'tap'
import { isPersonsNavigation } from '../src/http/navigation.ts'

type Headers = Readonly<Record<string, string | undefined>>

const PLAIN = {
  'user-agent': 'Mozilla/5.0 (X11; Linux x86_64; rv:157.0) Gecko/20100101 Firefox/157.0',
  accept: 'text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8',
  'accept-language': 'en-US,en;q=0.9',
  'upgrade-insecure-requests': '1',
}
const SECURE = { ...PLAIN, 'sec-fetch-mode': 'navigate', 'sec-fetch-dest': 'document' }

const judge = (headers: Headers, changes: object = {}): boolean =>
  isPersonsNavigation({ method: 'GET', contentLength: 0, isUpgrade: false, get: name => headers[name], ...changes })

t.test('a navigation is recognised with and without sec-fetch headers', async t => {
  t.strictSame([judge(SECURE), judge(PLAIN)], [true, true])
})

t.test('no request of a program is a navigation', async t => {
  const rows: Record<string, readonly [Headers, object?]> = {
    curl: [{ 'user-agent': 'curl/8.14.1', accept: 'text/html' }],
    'curl with the agent of a browser': [{ 'user-agent': PLAIN['user-agent'], accept: 'text/html' }],
    'a library with the other headers of a browser': [{ ...PLAIN, 'user-agent': 'python-requests/2.32' }],
    'a crawler': [{ ...SECURE, 'user-agent': 'Mozilla/5.0 (compatible; ExampleBot/2.1)' }],
    'a monitor': [{ ...PLAIN, 'user-agent': `${PLAIN['user-agent']} Check/1 (+https://monitor.example)` }],
    'fetch over HTTPS': [{ ...SECURE, 'sec-fetch-mode': 'cors', 'sec-fetch-dest': 'empty' }],
    'fetch over HTTP': [{ ...PLAIN, 'upgrade-insecure-requests': undefined }],
    'a service worker': [{ ...SECURE, 'sec-fetch-dest': 'empty' }],
    'a frame': [{ ...SECURE, 'sec-fetch-dest': 'iframe' }],
    'a prefetch': [{ ...SECURE, 'sec-purpose': 'prefetch;prerender' }],
    'a prefetch of an older browser': [{ ...PLAIN, purpose: 'prefetch' }],
    'a request for JSON': [{ ...SECURE, accept: 'application/json' }],
    'a form': [SECURE, { method: 'POST' }],
    HEAD: [SECURE, { method: 'HEAD' }],
    'a body': [SECURE, { contentLength: 1 }],
    'a WebSocket': [PLAIN, { isUpgrade: true }],
  }
  for (const [name, [headers, changes]] of Object.entries(rows)) t.equal(judge(headers, changes), false, name)
})
