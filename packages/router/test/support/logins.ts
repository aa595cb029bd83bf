import type { IdentityProviderSettings } from '@waiter/auth'
import { type Logger, silentLogger } from '@waiter/base'
import { request, type TestResponse } from '@waiter/testkit'
import type { Test } from 'tap'
import { HTTPS, startWithProvider } from './provider.ts'
import type { StartedRouter } from './started-router.ts'

/** How a login ended, and who the browser is afterwards. */
export interface Login {
  readonly page: URL
  readonly status: number
  readonly reason: string | undefined
  readonly principal: string | undefined
  readonly user: string | undefined
}

/** Starts a router whose only users are those of the provider. `logged` returns its warnings. */
export async function startForLogins(
  t: Test,
  settings: IdentityProviderSettings,
): Promise<{ readonly router: StartedRouter; logged(): string }> {
  const lines: string[] = []
  const show = (_key: string, value: unknown): unknown => (value instanceof Error ? value.message : value)
  const log: Logger = { ...silentLogger, warn: (...line) => void lines.push(JSON.stringify(line, show)) }
  return { router: await startWithProvider(t, settings, { kind: 'jwt', log }), logged: () => lines.join('\n') }
}

/** Logs in as a browser does. `visit` goes through the provider's login page and returns the callback. */
export async function logInAt(router: StartedRouter, visit: (page: URL) => Promise<URL> = visitDouble): Promise<Login> {
  const get = (path: string, before?: TestResponse): Promise<TestResponse> => {
    const cookie = [before?.headers['set-cookie'] ?? []].flat().map(line => String(line).split(';')[0])
    const browser = { 'user-agent': 'Mozilla/5.0', accept: 'application/json', cookie: cookie.join('; ') }
    return router.call({ path, headers: { host: 'localhost', ...HTTPS, ...browser } })
  }
  const sent = await get('/waiter-auth')
  const page = new URL(String(sent.headers.location))
  const callback = await visit(page)
  const done = await get(callback.pathname + callback.search, sent)
  if (done.status !== 302) {
    const reason = JSON.parse(done.text)['waiter-error'].details?.reason
    if (done.headers['set-cookie'] !== undefined) throw new Error('a refused login got a cookie')
    return { page, status: done.status, reason, principal: undefined, user: undefined }
  }
  const who = await get('/waiter-auth', done)
  const principal = who.headers['x-waiter-auth-principal']?.toString()
  return { page, status: done.status, reason: undefined, principal, user: who.text }
}

async function visitDouble(page: URL): Promise<URL> {
  const back = await request({ port: Number(page.port), path: page.pathname + page.search })
  return new URL(String(back.headers.location))
}
