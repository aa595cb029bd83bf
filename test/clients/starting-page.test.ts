/** Chromium wakes a slow service. packages/router/test/starting-pages.test.ts has the corner cases. */
import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { backendCommand, eventually, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { startBrowser } from '../support/browser.ts'
import { missing } from '../support/programs.ts'
import { describeService, postToken } from '../support/services.ts'

const SERVE = `${backendCommand(fileURLToPath(new URL('../support/echo-backend.ts', import.meta.url)))} $PORT0`
const TARGET = '/orders/7?tab=a%20b&x=1'

t.test('the starting page in Chromium', { skip: missing('chromium') }, async t => {
  const directory = t.testdir()
  const waiter = await startWaiter({})
  t.teardown(() => waiter.stop())
  const browser = await startBrowser(['--host-resolver-rules=MAP * 127.0.0.1'])
  t.teardown(() => browser.close())

  /** Opens a service whose start waits for `goOn`, and resolves when the tab has the page and has begun to reload. */
  const wake = async (host: string, cmd: string, hasScripts = true) => {
    const gate = `${directory}/${host}`
    const keys = { 'starting-page': true, 'grace-period-secs': 120 }
    await postToken(waiter, host, describeService(`until [ -e ${gate} ]; do sleep 0.1; done; ${cmd}`, keys))
    const page = await browser.open('about:blank')
    const statuses: number[] = []
    let requests = 0
    page.on<{ type: string }>('Network.requestWillBeSent', ({ type }) => {
      if (type === 'Document') requests += 1
    })
    page.on<{ type: string; response: { status: number } }>('Network.responseReceived', ({ type, response }) => {
      if (type === 'Document') statuses.push(response.status)
    })
    await page.call('Network.enable', {})
    await page.call('Emulation.setScriptExecutionDisabled', { value: !hasScripts })
    const url = `http://${host}:${waiter.port}${TARGET}`
    await page.call('Page.navigate', { url: `${url}#part` })
    await eventually(() => requests === 2 || undefined, 'the reload')
    await eventually(async () => {
      const { targetInfo } = (await page.call('Target.getTargetInfo', {})) as { targetInfo: { title: string } }
      return targetInfo.title === `Starting ${host}` || undefined
    }, 'the title of the starting page')
    const goOn = async () => {
      const isLoaded = new Promise(resolve => page.on('Page.loadEventFired', resolve))
      writeFileSync(gate, '')
      await isLoaded
      const [href, text] = (await page.evaluate('[location.href, document.body.innerText]')) as [string, string]
      return { href, text, statuses }
    }
    return { url, goOn }
  }

  await t.test('it turns into the application at the requested URL, while a program waits', async t => {
    // Chromium sends no `sec-fetch-` headers to this host.
    const tab = await wake('shop.example', SERVE)
    const program = waiter.request({ path: '/', headers: { host: 'shop.example', accept: 'text/html' } })
    const { href, text, statuses } = await tab.goOn()
    t.strictSame([href, statuses], [`${tab.url}#part`, [202, 200]])
    t.match(text, TARGET)
    t.notMatch(text, 'x-waiter-starting')
    t.equal((await program).status, 200)
  })

  await t.test('it needs no JavaScript', async t => {
    const tab = await wake('notes.localhost', SERVE, false)
    const { href, statuses } = await tab.goOn()
    t.strictSame([href, statuses], [tab.url, [202, 200]])
  })

  await t.test('it turns into the error of a failed start', async t => {
    const { text, statuses } = await (await wake('broken.localhost', 'echo no database >&2; exit 1')).goOn()
    t.strictSame(statuses, [202, 503])
    t.match(text, /Deployment Error.*no database/s)
  })
})
