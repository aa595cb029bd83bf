import { createHash } from 'node:crypto'
import { WaiterError } from '@waiter/base'
import { Feed, loadFiles, type PageFiles, parseView, renderLogin, renderPage } from '@waiter/dashboard'
import { REQUEST_MESSAGES, type TokenRecord, tagsOf } from '@waiter/services'
import type { StatusRow } from '@waiter/status'
import { type ApiCall, type ApiParts, clusterOf, takenOver } from '../api-context.ts'
import { renderMembers } from '../cluster/cluster-routes.ts'
import { describeOutages } from '../cluster/platform-routes.ts'
import type { Overview } from '../status/overview.ts'
import { readSetup } from './read-setup.ts'

const STREAM_HEADERS = [
  ['content-type', 'text/event-stream'],
  ['cache-control', 'no-store, no-transform'],
  ['x-content-type-options', 'nosniff'],
  // Disables nginx's response buffering, so that each event is forwarded immediately.
  ['x-accel-buffering', 'no'],
] as const

/** Connects `@waiter/dashboard` to this router. */
export class Dashboard {
  readonly #parts: ApiParts
  readonly #feed: Feed
  readonly #closing: AbortSignal
  #files: Promise<PageFiles> | undefined

  constructor(parts: ApiParts, overview: Overview, closing: AbortSignal) {
    const members = async () => renderMembers(await clusterOf(parts).members())
    const warnings = () => [...parts.options.warnings(), ...describeOutages(parts.leader())]
    const setupOf = (row: StatusRow, baseUrl: string) => readSetup(parts, row, baseUrl)
    const markTags = (token: string) => markOfTags(parts.tokens.find(token)?.record)
    this.#parts = parts
    this.#feed = new Feed({ overview, members, setupOf, markTags, warnings }, parts.options.log)
    this.#closing = closing
    closing.addEventListener('abort', () => this.#feed.stop())
  }

  /** Serves the dashboard page. It authenticates the user itself, because `/` is a public path. */
  async showPage(call: ApiCall): Promise<Response> {
    const { options, authentication } = this.#parts
    const login = await authentication.authenticate(call.env.exchange, undefined, undefined)
    if (login.kind === 'refused') return renderLogin(new URL(call.req.url).searchParams)
    const files = this.#loadFiles()
    this.#feed.prepare()
    const { user, principal } = login.identity
    const isAdministrator = options.entitlements.mayAdminister(principal)
    return renderPage(await files, { user, isAdministrator, release: options.version, node: options.nodeId })
  }

  async sendFile(call: ApiCall): Promise<Response> {
    const [version, ...path] = call.req.path.slice('/dashboard/files/'.length).split('/')
    const files = await this.#loadFiles()
    const file = files.byPath.get(path.join('/'))
    if (file === undefined)
      throw new WaiterError(REQUEST_MESSAGES['not-found'], { code: 'WTR_NO_SUCH_PAGE_FILE', status: 404 })
    const headers = {
      'content-type': file.type,
      // Let the browser cache the file only if the URL asks for the version that this router has. During a rolling
      // upgrade, the HTML page may have come from a router of another release.
      'cache-control': version === files.version ? 'private, max-age=31536000, immutable' : 'no-store',
      'x-content-type-options': 'nosniff',
      vary: 'accept-encoding',
    }
    if (!/\bgzip\s*(?:,|$)/.test(call.req.header('accept-encoding') ?? '')) return call.body(file.text, 200, headers)
    return call.body(file.gzipped, 200, { ...headers, 'content-encoding': 'gzip' })
  }

  stream(call: ApiCall, isWatch: boolean): Response {
    const { exchange, context, requester } = call.env
    if (exchange.isFinished) return takenOver()
    const view = parseView(new URL(call.req.url).searchParams, {
      requester,
      isAdministrator: this.#parts.options.entitlements.mayAdminister(requester),
      baseUrl: `${this.#parts.clientFacts.isHttps(exchange) ? 'https' : 'http'}://${exchange.head.authority}`,
    })
    const headers = [...this.#parts.ownAnswers.headersOf(context), ...STREAM_HEADERS]
    const goesOn = isWatch && exchange.head.method === 'GET' && !this.#closing.aborted
    this.#feed.add(requester, view, goesOn, () => exchange.respondStream({ status: 200, headers }))
    return takenOver()
  }

  #loadFiles(): Promise<PageFiles> {
    this.#files ??= loadFiles().catch(error => {
      this.#files = undefined
      throw error
    })
    return this.#files
  }
}

/** Every user may watch a token's page, so the mark leaves out the settings of the tagged versions. */
function markOfTags(record: TokenRecord | undefined): string {
  const tags = tagsOf(record).map(tag => ({ ...tag, write: undefined }))
  return createHash('sha256').update(JSON.stringify(tags)).digest('base64url')
}
