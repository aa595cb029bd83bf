import { hash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { eventually, fastKitchenCommand, kitchenCommand, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { type Page, startBrowser } from '../support/browser.ts'
import { missing } from '../support/programs.ts'
import { type Description, helloService } from '../support/services.ts'

const MARKUP = '<img src=x><b id="injected">'
const SECRET = 'hunter2'
const AXE = readFileSync(new URL(import.meta.resolve('axe-core/axe.min.js')), 'utf8')
const REQUESTS = 7
const HTML = { accept: 'text/html' }
const as = (user: string) => ({ authorization: `Basic ${btoa(`${user}:key of ${user}`)}` })

const keys = ['alice', 'bob'].map(user => ({ user, sha256: hash('sha256', `key of ${user}`) }))
const waiter = await startWaiter({ config: { 'authenticator-config': { kind: 'api-keys', 'api-keys': { keys } } } })
t.teardown(() => waiter.stop())

async function write(token: string, changes: Description): Promise<void> {
  const body = JSON.stringify(
    helloService(token, { 'run-as-user': 'alice', 'permitted-user': '*', 'min-instances': 1, ...changes }),
  )
  const post = () => waiter.request({ method: 'POST', path: `/token?token=${token}`, headers: as('alice'), body })
  await eventually(async () => (await post()).status === 200 || undefined, `the write of ${token}`)
}
const use = (token: string) => waiter.request({ headers: { ...as('alice'), 'x-waiter-token': token } })
const versionOf = async (token: string) =>
  JSON.parse((await waiter.request({ path: `/token?token=${token}`, headers: as('alice') })).text).version

t.test('serves the HTML page and its assets', async t => {
  const login = await waiter.request({ path: '/?service=%22%3E%3Cb%3E', headers: HTML })
  t.match(login, { status: 200, text: 'href="/dashboard/login?service=%22%3E%3Cb%3E"' })
  t.notMatch(login.text, '<script')
  const { text, headers } = await waiter.request({ headers: { ...HTML, ...as('alice') } })
  t.match(headers['content-security-policy'], /^default-src 'none'; script-src 'nonce-\S+';.*frame-ancestors 'none'/)
  const [, folder] = /src="([^"]+)\/main\.ts"/.exec(text) ?? []
  const get = (path: string) => waiter.request({ path, headers: as('alice') })
  t.match((await get(`${folder}/main.ts`)).headers['cache-control'], 'immutable')
  t.match(await get('/dashboard/files/earlier/main.ts'), { status: 200, headers: { 'cache-control': 'no-store' } })
  t.equal((await get(`${folder}/..%2Findex.ts`)).status, 404)
})

t.test('in Chromium', { skip: missing('chromium') }, async t => {
  const browser = await startBrowser(['--window-size=1200,800'])
  t.teardown(() => browser.close())
  const page = await browser.open(`${waiter.url}/?view=cluster`)
  const { until, sees, click, press, show, audit } = drive(page)
  const source = `faults = []
    for (const type of ['error', 'unhandledrejection', 'securitypolicyviolation'])
      addEventListener(type, event => faults.push(String(event.message ?? event.reason ?? event.violatedDirective)))`
  await page.call('Page.addScriptToEvaluateOnNewDocument', { source })
  await page.call('Network.enable', {})

  await t.test('a login returns to the view, and the cookie suffices afterwards', async t => {
    await page.call('Network.setExtraHTTPHeaders', { headers: as('alice') })
    await page.follow(`document.querySelector('a').click()`)
    await page.call('Network.setExtraHTTPHeaders', { headers: {} })
    t.match(await sees('main', waiter.url), 'The leader is')
    await click('header a', 'Services')
    t.match(await sees('main', 'You have no services yet'), /waiter --url http:\S+ deploy/)
  })

  await t.test('services appear live, and a failing one comes first with its reason', async t => {
    await write('sleeper', {})
    const body = JSON.stringify({ set: [{ name: 'PASSWORD', value: SECRET }] })
    await waiter.request({ method: 'POST', path: '/token-secrets?token=sleeper', headers: as('alice'), body })
    await write('app', {
      version: MARKUP,
      env: { KEY: SECRET },
      hosts: ['app.example'],
      cmd: `printf '\\033[31m%s\\n' 'red ${MARKUP}'; ${fastKitchenCommand()}`,
    })
    await write('broken', { cmd: 'echo $KEY >&2; exit 3', env: { KEY: SECRET } })
    await Promise.all([use('broken'), ...Array.from({ length: REQUESTS }, () => use('app'))])
    t.match(await sees('tbody tr', 'failing'), /^broken/)
    await sees('tbody', MARKUP)
    t.notMatch(await sees('tbody', 'broken'), 'sleeper')
    t.match(await sees('.idle[open]', '1 idle service'), 'sleeper')
    await sees('.services + .history', 'services')
    await until(`document.querySelectorAll('canvas').length === 7`)
    t.strictSame(await audit(), [])
    await show('a dark phone')
    t.strictSame(await audit(), [])
    t.match(
      await page.evaluate(`document.querySelector('tbody tr').innerText`),
      /failing\s+(–|[\d.]+ m?s)(\s+(\d+|–)( wanted)?){4}/,
    )
    await show('a light desktop')
    await click('tbody a', 'broken')
    await sees('.notice .finding:has(p)', 'code 3')
    t.match(await sees('main', SECRET), 'code 3')
    await sees('[aria-label=Log]:has(~ .figures)', SECRET)
    // Real files take a release and a stop of its instance, so the list gets a prepared answer.
    const services = [{ name: 'app' }, { name: 'sleeper', 'temporary-files': {} }]
    await page.evaluate(`fetch = (real => (path, init) =>
      /^.overview.*,/.test(path) ? Response.json(${JSON.stringify({ services })}) : real(path, init))(fetch)`)
    await page.evaluate('history.back()')
    t.match(await sees('.notice:has(+ .figures)', 'files that would be lost'), /open sleeper\.$/)
  })

  await t.test('a service can be found by keyboard, and its page escapes all text', async t => {
    await sees('.services', 'broken')
    // Real advice needs days of traffic, so the page gets a prepared answer.
    const suggestions = [{ summary: 'Lower mem.', evidence: MARKUP, command: 'waiter update app mem=64' }]
    await page.evaluate(`fetch = (real => (path, init) =>
      path.startsWith('/advice') ? Response.json(${JSON.stringify({ suggestions })}) : real(path, init))(fetch)`)
    const call = { tag: null, 'caller-versions': [MARKUP], 'callee-versions': ['2'], requests: 30, errors: 1 }
    const calls = [
      { ...call, caller: 'shop', callee: 'app' },
      { ...call, caller: 'app', callee: 'ledger', tag: 'v1' },
    ]
    await page.evaluate(`fetch = (real => (path, init) =>
      path.includes('calls=') ? Response.json(${JSON.stringify({ services: [{ name: 'app', calls }] })}) : real(path, init))(fetch)`)
    await press('/')
    await page.call('Input.insertText', { text: 'APP' })
    await until(`document.querySelectorAll('tbody tr').length === 1`)
    for (let tabs = 0; tabs < 30 && (await page.evaluate('document.activeElement.textContent')) !== 'app'; tabs++)
      await press('Tab')
    await press('Enter')
    t.notMatch(await sees('.log', `red ${MARKUP}`), '[31m')
    await sees('.timeline', MARKUP)
    t.match(await sees('.graph .callers', MARKUP), '30/min · 1 failed')
    await sees('.graph .callees', 'ledger')
    await sees('.cold-starts', 'start')
    await sees('.figures > div', 'Visitors wait')
    t.match(await sees('[aria-label=Advice]', MARKUP), `waiter --url ${waiter.url} update app mem=64`)
    t.match(await sees('.settings', MARKUP), /mem256 MiB.*envKEY/s)
    await sees('[aria-label="Host names"]', 'app.example')
    await until(`document.querySelectorAll('canvas').length === 7`)
    t.notMatch(await sees('main', 'Instance time'), SECRET)
    t.notMatch((await waiter.request({ path: '/dashboard/stream?service=app', headers: as('alice') })).text, SECRET)
    t.strictSame(await audit(), [])
    t.equal(await page.evaluate(`document.querySelectorAll('img, #injected').length`), 0)
  })

  await t.test('the period is part of the address, and all plots follow one cursor', async t => {
    await click('.history nav a', '24 hours')
    t.equal(await page.evaluate('location.search'), '?service=app&period=24h')
    // Live changes above the plots move them, so each attempt aims anew.
    await eventually(async () => {
      const point = await page.evaluate(
        `(({ x, y }) => ({ x: x + 50, y: y + 10 }))(document.querySelector('.u-over').getBoundingClientRect())`,
      )
      await page.call('Input.dispatchMouseEvent', { type: 'mouseMoved', ...(point as object) })
      const isFollowed = await page.evaluate(`document.querySelectorAll('.u-cursor-x:not(.u-off)').length === 7 &&
        [...document.querySelectorAll('.panel > small')].every(one => /:\\d[05]:00$/.test(one.textContent))`)
      return isFollowed || undefined
    }, 'all plots to show the time under the cursor')
    await page.call('Input.dispatchMouseEvent', { type: 'mouseMoved', x: 0, y: 0 })
  })

  await t.test('a rollback takes two clicks, and fails for a changed token or a foreign page', async t => {
    await write('app', { version: 'second' })
    await click('td button', 'Roll back')
    await write('app', { version: 'third' })
    await click('dialog button', 'Roll back')
    await sees('dialog', 'The token has changed')
    await click('dialog button', 'Close')
    await until(`!document.querySelector('dialog')`)
    for (const origin of [`http://app.localhost:${waiter.port}`, 'http://127.0.0.1:1', 'null']) {
      const headers = { ...as('alice'), origin }
      t.equal((await waiter.request({ method: 'POST', path: '/token-rollback?token=app', headers })).status, 403)
    }
    t.equal(await versionOf('app'), 'third')
    await sees('[aria-label=Versions] tbody', 'third')
    await click('td button', 'Roll back')
    await click('dialog button', 'Roll back')
    await sees('main', 'Waiter has accepted')
    t.equal(await versionOf('app'), 'second')
  })

  await t.test('versions show their addresses and tags, also a trial that the history lacks', async t => {
    const description = helloService('app', { 'run-as-user': 'alice', version: MARKUP })
    for (const [tag, body] of Object.entries({ v1: {}, next: { description } })) {
      const path = `/token-tags?token=app&tag=${tag}`
      t.equal(
        (await waiter.request({ method: 'PUT', path, headers: as('alice'), body: JSON.stringify(body) })).status,
        200,
      )
    }
    await write('app', { version: 'second', 'queue-timeout-ms': 60_000 })
    // The page loads the history and the tags separately.
    await sees('[aria-label=Versions]', 'tags: v1')
    const text = await sees('[aria-label=Versions]', 'app---next')
    t.match(text, /app---[0-9a-f]{10}\.localhost:\d+\s*tags: v1/)
    t.match(text, /app---next\.localhost:\d+\s*<img src=x>.*\s*closed/)
    const links = await page.evaluate(`[...document.querySelectorAll('[aria-label=Versions] a')].map(one => one.href)`)
    t.ok((links as string[]).includes(`http://app---v1.localhost:${waiter.port}/`))
  })

  await t.test('on a phone, in dark mode', async t => {
    const background = () => page.evaluate('getComputedStyle(document.body).backgroundColor')
    const light = await background()
    await show('a dark phone')
    await sees('.history .note', 'second')
    t.strictSame(await audit(), [])
    t.not(await background(), light)
    t.strictSame(await page.evaluate('faults'), [], 'no script has failed or broken the policy')
  })

  await t.test('a service that fails many requests is called degraded', async t => {
    await write('flaky', { cmd: kitchenCommand() })
    const headers = { ...as('alice'), 'x-waiter-token': 'flaky' }
    for (const status of [200, 200, 200, 200, 500, 500, 500])
      await waiter.request({ path: `/bad-status?status=${status}`, headers })
    await click('header a', 'Services')
    await sees('tbody', 'degraded')
    await click('tbody a', 'flaky')
    t.equal(await sees('h1', 'degraded'), 'flaky degraded')
    await sees('.finding .command', 'logs flaky')
  })

  await t.test("an idle service's page names its secrets, without their values", async t => {
    await click('header a', 'Services')
    await click('.idle[open] a', 'sleeper')
    t.notMatch(await sees('main', '(secrets)PASSWORD'), SECRET)
  })

  await t.test('the link of an idle service keeps the focus when the service wakes', async t => {
    await click('header a', 'Services')
    await sees('.idle[open] a', 'sleeper')
    await page.evaluate(`document.querySelector('.idle a').focus()`)
    await use('sleeper')
    await sees('tbody', 'sleeper')
    t.equal(await page.evaluate('document.activeElement.textContent'), 'sleeper')
  })

  await t.test('another user gets neither output nor actions', async t => {
    await page.call('Network.setExtraHTTPHeaders', { headers: as('bob') })
    await page.follow(`location.assign('/')`)
    await sees('main', 'You have no services yet')
    await click('label', 'Only mine')
    await click('tbody a', 'broken')
    await until(`document.querySelector('[aria-label=Log] .notice') !== null`)
    t.notMatch(await sees('main', 'Latest deployment'), SECRET)
    t.equal(await page.evaluate(`document.querySelectorAll('button').length`), 0)
    t.notMatch((await waiter.request({ path: '/dashboard/stream?service=broken', headers: as('bob') })).text, SECRET)
  })

  await t.test('the page says when its router has stopped', async t => {
    t.equal(await waiter.interrupt(), 0)
    await sees('header', 'offline')
    t.strictSame(await audit(), [])
    await show('a light desktop')
    t.strictSame(await audit(), [])
  })

  await t.test("after a restart, a service's page shows the traffic from before it", async t => {
    await using restarted = await startWaiter({ dataDirectory: waiter.dataDirectory })
    await page.follow(`location.assign('${restarted.url}/?service=app')`)
    t.match(await sees('.panel:nth-child(2)', `highest; ${REQUESTS} in total`), /all [1-9]\d*4xx 0errors 0/)
    await sees('.instance-time', 'what one instance would use')
    await sees('.history .note', 'second')
  })
})

/** What a user does on a page. Each step waits until it is possible. */
function drive(page: Page) {
  const until = (expression: string) =>
    eventually(async () => (await page.evaluate(expression)) || undefined, expression, { timeoutMs: 60_000 })
  const hasText = (text: string): string => `one => one?.textContent.includes(${JSON.stringify(text)})`
  return {
    until,
    /** Resolves with the whole text of the first such element. */
    sees: (selector: string, text: string) =>
      until(`[document.querySelector('${selector}')].find(${hasText(text)})?.textContent`),
    click: (selector: string, text: string) =>
      until(`[...document.querySelectorAll('${selector}')].find(${hasText(text)}).click() ?? true`),
    /** Changes the screen, and waits until the page and all its plots fit. */
    show: async (screen: 'a dark phone' | 'a light desktop') => {
      const mobile = screen === 'a dark phone'
      const [width, value] = mobile ? [360, 'dark'] : [1_200, 'light']
      await page.call('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-color-scheme', value }] })
      await page.call('Emulation.setDeviceMetricsOverride', { width, height: 800, deviceScaleFactor: 1, mobile })
      await until(`document.documentElement.scrollWidth <= ${width}`)
      await until(`[...document.querySelectorAll('canvas')].map(one => one.getBoundingClientRect())
        .filter(box => box.width > 200 && box.right <= ${width}).length === 7`)
    },
    /** Resolves with the violations that axe-core finds. Its preloading would break the page's security policy. */
    audit: async () => {
      if (await page.evaluate('!window.axe')) await page.evaluate(`${AXE}; null`)
      return page.evaluate(`axe.run({ preload: false, resultTypes: ['violations'] }).then(({ violations }) =>
        violations.flatMap(({ id, nodes }) => nodes.map(node => [id, node.html, node.failureSummary])))`)
    },
    press: async (key: '/' | 'Tab' | 'Enter') => {
      const windowsVirtualKeyCode = { '/': 191, Tab: 9, Enter: 13 }[key]
      for (const type of ['keyDown', 'keyUp'])
        await page.call('Input.dispatchKeyEvent', { type, key, windowsVirtualKeyCode })
    },
  }
}
