import { createProxyServer, type Exchange } from '@waiter/proxy'
import { listenOrExplain } from '../listening.ts'
import type { Bind } from '../process/messages.ts'
import type { ControlHttpParts } from './http-parts.ts'

const JSON_TYPE = [['content-type', 'application/json']] as const
const NO_LEADER = 'This node has not met a leader since its start.'
const NO_ROUTER = 'This node has no router. It answers only /status and /metrics.'

/** Answers probes and scrapes on a node without routers. The code for scrapes is loaded with the first one. */
export async function serveHttp(bind: Bind, parts: ControlHttpParts): Promise<{ close(): Promise<void> }> {
  const { member, log } = parts
  // A rollout or a drain must not stop the next node before this one is back in the cluster. A later election does not count.
  let hasMetLeader = member.leaderNews().leaderId !== ''
  member.onLeaderNews(() => {
    hasMetLeader ||= member.leaderNews().leaderId !== ''
  })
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
      else if (path !== '/status') respond(exchange, 404, { message: NO_ROUTER })
      else if (hasMetLeader) respond(exchange, 200, { status: 'ok' })
      else respond(exchange, 503, { message: NO_LEADER })
    },
    log,
  })
  await listenOrExplain(() => server.listen(bind), bind)
  return { close: () => server.close(0) }
}

function respond(exchange: Exchange, status: number, body: object): void {
  exchange.respond({ status, headers: JSON_TYPE, body: JSON.stringify(body) })
}
