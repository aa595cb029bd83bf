import type { ApiCall, ApiParts } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { flag } from '../contract/query.ts'
import type { Dashboard } from './dashboard.ts'

const COMMON = { method: 'get', access: 'user' } as const

/** Serves `/dashboard/…` and the page at `/`. The dashboard's code is loaded on the first request from a browser. */
export class DashboardRoutes {
  readonly #parts: ApiParts
  readonly #closing = new AbortController()
  #dashboard: Promise<Dashboard> | undefined

  constructor(parts: ApiParts) {
    this.#parts = parts
  }

  async showPage(call: ApiCall): Promise<Response> {
    return (await this.#load()).showPage(call)
  }

  addTo(endpoints: Endpoints): void {
    endpoints.add(
      {
        ...COMMON,
        path: '/dashboard/login',
        summary: 'Log in, and return to the dashboard',
        otherQuery: 'The view to return to.',
        answers: { 303: { description: 'The user is logged in.' } },
      },
      ({ call }) => call.redirect(`/${new URL(call.req.url).search}`, 303),
    )
    endpoints.add(
      {
        ...COMMON,
        path: '/dashboard/files/*',
        summary: 'Scripts and styles of the dashboard',
        answers: { 200: { description: 'The file.', media: ['text/javascript', 'text/css'] } },
      },
      async ({ call }) => (await this.#load()).sendFile(call),
    )
    endpoints.add(
      {
        ...COMMON,
        path: '/dashboard/stream',
        summary: 'What the dashboard shows',
        description: 'The format may change with every release. Programs use `/overview` and `/explain`.',
        query: { watch: flag('Send changes after the first event.') },
        otherQuery: 'The view, as in the address of the page.',
        answers: { 200: { description: 'Server-sent events.', media: ['text/event-stream'] } },
      },
      async ({ call, query }) => (await this.#load()).stream(call, query.watch),
    )
  }

  /** Ends all streams. Otherwise the router would wait for them when it stops. */
  close(): void {
    this.#closing.abort()
  }

  #load(): Promise<Dashboard> {
    this.#dashboard ??= Promise.all([import('./dashboard.ts'), this.#parts.overview()])
      .then(([{ Dashboard }, overview]) => new Dashboard(this.#parts, overview, this.#closing.signal))
      .catch(error => {
        this.#dashboard = undefined
        throw error
      })
    return this.#dashboard
  }
}
