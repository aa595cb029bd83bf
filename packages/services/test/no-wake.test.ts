import t from 'tap'
import { compileNoWake, findTokenKeyProblems } from '../src/index.ts'

const match = compileNoWake([
  { path: '/robots.txt', body: 'robots' },
  { path: '/api/health*', methods: ['POST'], body: 'health' },
  { path: '/feed', 'user-agent': 'bot', body: 'feed' },
  { 'user-agent': 'UptimeRobot', body: 'monitor' },
])!

t.test('the first rule that matches path, method and user agent gives the answer', async t => {
  for (const [method, path, agent, expected] of [
    ['GET', '/robots.txt', undefined, 'robots'],
    ['HEAD', '/robots.txt', 'UptimeRobot', 'robots'],
    ['POST', '/robots.txt', undefined, undefined],
    ['GET', '/robots.txt/more', undefined, undefined],
    ['POST', '/api/health/deep', undefined, 'health'],
    ['GET', '/api/health', undefined, undefined],
    ['GET', '/feed', 'GoogleBOT/2', 'feed'],
    ['GET', '/feed', 'Firefox', undefined],
    ['GET', '/', 'Mozilla (uptimerobot/2.0)', 'monitor'],
    ['POST', '/', 'UptimeRobot', undefined],
    ['GET', '/', `${'x'.repeat(512)}UptimeRobot`, undefined],
  ] as const)
    t.equal(match({ method, path, get: () => agent })?.body, expected, `${method} ${path} ${agent?.slice(0, 30)}`)
  t.equal(compileNoWake([]), undefined)
})

t.test('a bad rule is refused with its place', async t => {
  for (const [rules, expected] of [
    [{ path: '/' }, 'no-wake must be a list'],
    [Array(17).fill({ path: '/' }), 'no-wake must have at most 16 entries'],
    [['/robots.txt'], 'no-wake[0] must be a map'],
    [[{ path: '/' }, { body: 'x' }], 'no-wake[1] must have path, user-agent or methods'],
    [[{ paths: '/' }], 'no-wake[0] has the unknown key "paths"'],
    [[{ path: '/*/health' }], 'no-wake[0].path must be'],
    [[{ path: '/a?b' }], 'no-wake[0].path must be'],
    [[{ methods: ['get'] }], 'no-wake[0].methods must be'],
    [[{ 'user-agent': '' }], 'no-wake[0].user-agent must be'],
    [[{ path: '/', status: 302 }], 'no-wake[0].status must be'],
    [[{ path: '/', status: 204, body: 'x' }], 'no-wake[0] cannot have a body'],
    [[{ path: '/', body: 'x'.repeat(2_049) }], 'no-wake[0].body must be'],
    [[{ path: '/', 'content-type': 'text/html' }], 'no-wake[0].content-type must be one of text/plain'],
  ] as const)
    t.match(findTokenKeyProblems({ 'no-wake': rules }), [{ message: expected }], expected)
  t.strictSame(findTokenKeyProblems({ 'no-wake': [{ path: '/a%20b*', status: 503, body: '<b>' }] }), [])
})
