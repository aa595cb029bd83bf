/** One tab of Chromium, used with the mouse and the keyboard. */
import { eventually, within } from '@waiter/testkit'
import type { Browser, Page } from '../../../test/support/browser.ts'
import type { Visitor } from '../visitor.ts'
import { type Action, KEY_CODES, MODIFIER_BITS } from './entry.ts'

const WAIT = { timeoutMs: 30_000, everyMs: 150 }
const SHOWN_CHARS = 300
const SHOWN_ERRORS = 3

/** These functions run in the page. */
const HELPERS = `
const roots = root => [root, ...[...root.querySelectorAll('*')].flatMap(each => each.shadowRoot ? roots(each.shadowRoot) : [])]
const visible = css => roots(document).flatMap(root => [...root.querySelectorAll(css)])
  .filter(each => each.checkVisibility({ visibilityProperty: true }))
const textOf = element => (element.matches('input, textarea') ? element.value : element.innerText ?? element.textContent).trim()
const readPage = () => [document.body, ...visible(':host > *, input, textarea')].map(textOf).join('\\n')
const find = selector => {
  if (!selector.startsWith('text=')) return visible(selector).find(each => !each.disabled)
  const text = selector.slice('text='.length)
  const all = visible('*').filter(each => textOf(each).includes(text))
  const inner = all.filter(each => !all.some(other => other !== each && each.contains(other)))
  return inner.find(each => textOf(each) === text) ?? inner[0]
}
const select = selector => {
  const field = find(selector)
  if (field === undefined) return false
  field.focus()
  if (field.select) field.select()
  else getSelection().selectAllChildren(field)
  return true
}
// A click would miss an element that still moves, or that another one covers.
const aim = async selector => {
  const element = find(selector)
  if (element === undefined || element.closest(':disabled')) return false
  element.scrollIntoView({ block: 'center', behavior: 'instant' })
  const [before] = element.getClientRects()
  await new Promise(resolve => setTimeout(resolve, 50))
  const [box] = element.getClientRects()
  const x = box.x + box.width / 2, y = box.y + box.height / 2
  const top = element.getRootNode().elementFromPoint(x, y)
  const isHit = top.contains(element) || element.contains(top) || top.closest('label')?.control === element
  return isHit && box.x === before.x && box.y === before.y && { x, y }
}`

export class Tab {
  readonly #page: Page
  readonly #site: URL
  /** The WebSockets since the last `open`, by the id of their request. */
  readonly #sockets = new Map<string, { readonly url: string; hasReceived: boolean }>()
  #errors: readonly string[] = []
  #isLoading = false

  /** Tabs share their storage, so only one may be open at a time. It begins without what earlier ones have stored. */
  static async open(browser: Browser, site: URL): Promise<Tab> {
    const page = await browser.open('about:blank')
    for (const method of ['Network.enable', 'Log.enable', 'Network.clearBrowserCookies', 'Network.clearBrowserCache'])
      await page.call(method, {})
    await page.call('Storage.clearDataForOrigin', { origin: site.origin, storageTypes: 'all' })
    await page.call('Emulation.setFocusEmulationEnabled', { enabled: true })
    const { frameTree } = (await page.call('Page.getFrameTree', {})) as { frameTree: { frame: { id: string } } }
    return new Tab(page, site, frameTree.frame.id)
  }

  private constructor(page: Page, site: URL, mainFrame: string) {
    this.#page = page
    this.#site = site
    page.on<{ requestId: string; url: string }>('Network.webSocketCreated', ({ requestId, url }) => {
      this.#sockets.set(requestId, { url, hasReceived: false })
    })
    page.on<{ requestId: string }>('Network.webSocketFrameReceived', ({ requestId }) => {
      const socket = this.#sockets.get(requestId)
      if (socket !== undefined) socket.hasReceived = true
    })
    page.on<{ entry: { level: string; text: string; url?: string } }>('Log.entryAdded', ({ entry }) => {
      if (entry.level === 'error') this.#errors = [...this.#errors, `${entry.url}: ${entry.text}`].slice(-SHOWN_ERRORS)
    })
    for (const event of ['Page.frameStartedLoading', 'Page.frameStoppedLoading']) {
      page.on<{ frameId: string }>(event, ({ frameId }) => {
        if (frameId === mainFrame) this.#isLoading = event === 'Page.frameStartedLoading'
      })
    }
    page.on('Page.javascriptDialogOpening', () => {
      // The page may have closed the dialog already.
      page.call('Page.handleJavaScriptDialog', { accept: true }).catch(() => {})
    })
  }

  /** @returns what went wrong, with the page's text and the browser's last errors */
  async run(action: Action, values: Pick<Visitor, 'fill' | 'find'>): Promise<string | undefined> {
    try {
      await this.#act(action, values)
      return undefined
    } catch (error) {
      const shown = await this.#evaluate('location.pathname + " shows: " + readPage()').catch(() => 'The page hangs.')
      const beginning = String(shown).replaceAll(/\s+/g, ' ').slice(0, SHOWN_CHARS)
      return [`the browser ${(error as Error).message}. ${beginning}`, ...this.#errors].join('\n  ')
    }
  }

  /** @returns the cookies for this path, or all cookies, each as `NAME=VALUE` by its name */
  async readCookies(path?: string): Promise<Map<string, string>> {
    const { cookies } = await (path === undefined
      ? this.#call('Storage.getCookies', {})
      : this.#call('Network.getCookies', { urls: [this.#site.origin + path] }))
    return new Map((cookies as { name: string; value: string }[]).map(({ name, value }) => [name, `${name}=${value}`]))
  }

  /** Stores the cookie of a `set-cookie` header. */
  async setCookie(line: string): Promise<void> {
    const [, name, value] = /^([^=;]+)=([^;]*)/.exec(line) ?? []
    const path = /;\s*path=([^;]+)/i.exec(line)?.[1] ?? '/'
    if (name !== undefined) await this.#call('Network.setCookie', { url: this.#site.origin, name, value, path })
  }

  close(): Promise<void> {
    return within(this.#page.close(), 'the tab to close', WAIT)
  }

  async #act({ open, fill = {}, click, press, see, websocket }: Action, values: Pick<Visitor, 'fill' | 'find'>) {
    const ask = (helper: string, selector: string): Promise<unknown> => {
      const expression = `${helper}(${JSON.stringify(values.fill(selector))})`
      return this.#until(`the element ${selector}`, () => this.#evaluate(expression))
    }
    if (open !== undefined) await this.#navigate(new URL(values.fill(open), this.#site))
    for (const [selector, text] of Object.entries(fill)) {
      await ask('select', selector)
      await this.#call('Input.insertText', { text: values.fill(text) })
    }
    if (click !== undefined) {
      const place = (await ask('aim', click)) as object
      for (const type of ['mousePressed', 'mouseReleased'])
        await this.#call('Input.dispatchMouseEvent', { type, ...place, button: 'left', clickCount: 1 })
    }
    if (press !== undefined) await this.#press(press)
    // A form is sent only after the event, and the next step must not cancel that.
    await this.#until('the page to load', () => this.#evaluate('new Promise(done => setTimeout(done, 50, true))'))
    if (see !== undefined)
      await this.#until(`the text ${values.fill(see)}`, async () =>
        values.find(see, String(await this.#evaluate('readPage()'))),
      )
    if (websocket !== undefined) {
      await this.#until(`a message on the WebSocket ${websocket}`, () =>
        [...this.#sockets.values()].some(({ url, hasReceived }) => hasReceived && values.find(websocket, url)),
      )
    }
  }

  async #navigate(url: URL): Promise<void> {
    if (url.origin !== this.#site.origin) throw new Error(`must not leave the application for ${url}`)
    this.#sockets.clear()
    const { errorText } = await this.#call('Page.navigate', { url: url.href })
    if (errorText !== undefined) throw new Error(`cannot open ${url.pathname}: ${errorText}`)
  }

  async #press(combination: string): Promise<void> {
    const held = combination.split('+')
    const key = held.pop()!
    const isLetter = key.length === 1
    const event = {
      key,
      code: isLetter ? `Key${key.toUpperCase()}` : key,
      windowsVirtualKeyCode: KEY_CODES[key] ?? key.toUpperCase().charCodeAt(0),
      modifiers: held.reduce((bits, name) => bits | MODIFIER_BITS[name]!, 0),
    }
    const isTyped = (isLetter || key === 'Enter') && held.every(name => name === 'Shift')
    await this.#call('Input.dispatchKeyEvent', {
      type: 'keyDown',
      ...event,
      ...(isTyped && { text: isLetter ? key : '\r' }),
    })
    await this.#call('Input.dispatchKeyEvent', { type: 'keyUp', ...event })
  }

  /** An answer counts only if it comes from a page that has loaded, and is not being replaced. */
  #until(what: string, ask: () => unknown): Promise<unknown> {
    const askLoaded = async (): Promise<unknown> => {
      const answer = !this.#isLoading && (await ask())
      return answer && !this.#isLoading ? answer : undefined
    }
    return eventually(askLoaded, what, WAIT)
  }

  #evaluate(expression: string): Promise<unknown> {
    return within(this.#page.evaluate(`{${HELPERS};\n${expression}}`), 'the page', WAIT)
  }

  #call(method: string, parameters: object): Promise<Record<string, unknown>> {
    return within(this.#page.call(method, parameters), method, WAIT)
  }
}
