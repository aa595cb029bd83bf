/** All visitors of one application: single ones with a browser, a crowd, and a stranger. */
import { randomBytes } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { request, within } from '@waiter/testkit'
import { type Browser, startBrowser } from '../../../test/support/browser.ts'
import { type Send, Visitor } from '../visitor.ts'
import { type Entry, isRequest, type Steps } from './entry.ts'
import type { Failure, Visit, Visitors } from './stages.ts'
import { Tab } from './tab.ts'

export interface AudienceOptions {
  /** Values that all steps can use. */
  readonly values: readonly (readonly [string, string])[]
  /** The API key with which visitors log in to Waiter, if the service is private. */
  readonly key?: string | undefined
}

const CLIENTS = 20
/** A login in Chromium takes too much CPU time to repeat it for each client. */
const BROWSER_LOGINS = 4
const ROUNDS = 5
const ROUND_PAUSE_MS_MAX = 400
const REQUEST_MS_MAX = 60_000
const ALWAYS_PROTECTED = { '/.git/config': 'repositoryformatversion' }

export class Audience implements Visitors {
  readonly #entry: Entry
  readonly #site: URL
  readonly #marker = `Marker-${randomBytes(8).toString('hex')}`
  readonly #waiterLogin: Steps
  #values: ReadonlyMap<string, string>
  #browser: Browser | undefined

  constructor(entry: Entry, site: URL, { values, key }: AudienceOptions) {
    this.#entry = entry
    this.#site = site
    this.#values = new Map([['host', site.hostname], ...values])
    this.#waiterLogin = key === undefined ? [] : [{ path: '/waiter-auth', headers: { authorization: `Bearer ${key}` } }]
  }

  async visit(visit: Visit): Promise<Failure | undefined> {
    const { visitor, failure } = await this.#admit(visit)
    this.#values = visitor.values
    return failure
  }

  async crowd(visit: Visit): Promise<{ instances: number; problem: string | undefined }> {
    const { login = [], session = [{ path: '/' }] } = this.#entry
    const instances = new Set<unknown>()
    const send: Send = async wanted => {
      const answer = await this.#send({ ...wanted, headers: { ...wanted.headers, 'x-waiter-debug': 'true' } })
      if (answer.headers['x-waiter-backend-id'] !== undefined) instances.add(answer.headers['x-waiter-backend-id'])
      return answer
    }
    const logins: Visitor[] = []
    while (logins.length < (login.every(isRequest) ? CLIENTS : BROWSER_LOGINS)) {
      const { visitor, failure } = await this.#admit({ login })
      if (failure !== undefined) return { instances: 0, problem: `client ${logins.length + 1}: ${failure.problem}` }
      logins.push(visitor)
    }
    const runClient = async (_: unknown, index: number): Promise<string | undefined> => {
      const { values, cookies } = logins[index % logins.length]!
      const client = this.#createVisitor(send, values)
      for (const [name, pair] of cookies) client.cookies.set(name, pair)
      for (let round = 0; round < ROUNDS; round++) {
        // In a fixed order, round-robin could give each client the same instance every time.
        await pause(Math.random() * ROUND_PAUSE_MS_MAX)
        const problem = await client.run(session)
        if (problem !== undefined) return problem
      }
      return undefined
    }
    const [failure, ...endings] = await Promise.all([this.visit(visit), ...Array.from({ length: CLIENTS }, runClient)])
    const failed = endings.filter(problem => problem !== undefined)
    const problem = failed.length > 0 ? `${failed.length} of ${CLIENTS} clients failed: ${failed[0]}` : failure?.problem
    return { instances: instances.size, problem }
  }

  async findExposed(): Promise<readonly string[]> {
    const exposed: string[] = []
    if (this.#waiterLogin.length > 0) {
      const { status } = await this.#send({ path: '/' })
      if (status !== 401 && status !== 403) exposed.push('/')
    }
    const { visitor } = await this.#admit({})
    for (const [path, expect] of Object.entries({ ...ALWAYS_PROTECTED, ...this.#entry.protected })) {
      // A mistake in the pattern must throw, and not look like a file that is safe.
      visitor.find(expect, '')
      if ((await visitor.run([{ path, expect }])) === undefined) exposed.push(path)
    }
    return exposed
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#browser?.close()
  }

  /** Runs the steps as a new visitor. While the visitor has a tab, the browser keeps the cookies. */
  async #admit(visit: Visit): Promise<{ visitor: Visitor; failure?: Failure }> {
    const tab = Object.values(visit).flat().every(isRequest) ? undefined : await this.#openTab()
    const visitor = this.#createVisitor(tab === undefined ? this.#send : this.#sendWithCookiesOf(tab), this.#values)
    visitor.values.set('unique', `u${randomBytes(6).toString('hex')}`)
    try {
      for (const [part, steps] of Object.entries({ "Waiter's login": this.#waiterLogin, ...visit })) {
        for (const [index, step] of steps.entries()) {
          const problem = await (isRequest(step) ? visitor.run([step]) : tab!.run(step, visitor))
          if (problem !== undefined)
            return { visitor, failure: { part, problem: `step ${index + 1} of ${part}: ${problem}` } }
        }
      }
      for (const [name, pair] of (await tab?.readCookies()) ?? []) visitor.cookies.set(name, pair)
      return { visitor }
    } finally {
      await tab?.close()
    }
  }

  #createVisitor(send: Send, values: ReadonlyMap<string, string>): Visitor {
    const visitor = new Visitor(this.#site.href, send, this.#marker)
    for (const [name, value] of values) visitor.values.set(name, value)
    return visitor
  }

  async #openTab(): Promise<Tab> {
    this.#browser ??= await startBrowser([
      '--ignore-certificate-errors',
      '--window-size=1280,900',
      '--force-prefers-reduced-motion',
      `--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE ${this.#site.hostname}`,
    ])
    return await within(Tab.open(this.#browser, this.#site), 'a new tab')
  }

  #sendWithCookiesOf(tab: Tab): Send {
    return async wanted => {
      const cookie = [...(await tab.readCookies(wanted.path)).values()].join('; ')
      const answer = await this.#send({ ...wanted, headers: { ...wanted.headers, cookie } })
      for (const line of answer.headers['set-cookie'] ?? []) await tab.setCookie(line)
      return answer
    }
  }

  readonly #send: Send = wanted => {
    const { hostname, port, protocol, href } = this.#site
    const tls = protocol === 'https:'
    // Some frameworks refuse a form without a referrer, but only over HTTPS.
    const headers = { referer: href, ...wanted.headers }
    const signal = AbortSignal.timeout(REQUEST_MS_MAX)
    return request({ ...wanted, headers, host: hostname, port: Number(port || (tls ? 443 : 80)), tls, signal })
  }
}
