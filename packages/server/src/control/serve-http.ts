import type { Logger } from '@waiter/base'
import type { ControlReport } from '@waiter/protocol'
import { createProxyServer, type Exchange } from '@waiter/proxy'
import { listenOrExplain } from '../listening.ts'
import type { Bind, ControlStart } from '../process/messages.ts'

export interface ControlHttpParts {
  readonly message: ControlStart
  measure(): Promise<ControlReport>
  /** Reads this node's copy of the store. */
  peek(key: string): string | undefined
  readonly log: Logger
}

const JSON_TYPE = [['content-type', 'application/json']] as const
const NO_ROUTER = 'This node has no router. It answers only /status and /metrics.'

/** Answers probes and scrapes on a node without routers. The code for scrapes is loaded with the first one. */
export async function serveHttp(bind: Bind, parts: ControlHttpParts): Promise<{ close(): Promise<void> }> {
  const { log } = parts
  let scrapes: Promise<(exchange: Exchange) => Promise<void>> | undefined
  const scrape = async (exchange: Exchange): Promise<void> => {
    scrapes ??= import('./open-scrapes.ts').then(({ openScrapes }) => openScrapes(parts))
    try {
      await (await scrapes)(exchange)
    } catch (error) {
      log.error({ err: error }, 'cannot answer a scrape')
      scrapes = undefined
      exchange.abort()
    }
  }
  const server = createProxyServer({
    headerPolicy: { dropRequest: { names: [], prefixes: [] } },
    onExchange: exchange => {
      const { path } = exchange.head
      if (path === '/metrics') void scrape(exchange)
      else if (path === '/status') exchange.respond({ status: 200, headers: JSON_TYPE, body: '{"status":"ok"}' })
      else exchange.respond({ status: 404, headers: JSON_TYPE, body: JSON.stringify({ message: NO_ROUTER }) })
    },
    log,
  })
  await listenOrExplain(() => server.listen(bind), bind)
  return { close: () => server.close(0) }
}
