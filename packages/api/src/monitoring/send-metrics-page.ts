import type { Logger } from '@waiter/base'
import type { Exchange } from '@waiter/proxy'
import { headOf, type Measures } from '@waiter/router'
import { renderPrometheus } from '../reports/render-prometheus.ts'
import { sendPieces } from '../send-pieces.ts'

const PROMETHEUS_TYPE = 'text/plain; version=0.0.4; charset=utf-8'

interface PageOptions {
  /** Only users may see the names of tokens. */
  readonly showsNames: boolean
  readonly headers: readonly (readonly [name: string, value: string])[]
  readonly cid?: string
  readonly log: Logger
}

/** Streams metrics in the text format of Prometheus. */
export function sendMetricsPage(exchange: Exchange, pieces: readonly Measures[], options: PageOptions): void {
  const { showsNames, headers, cid, log } = options
  const writer = exchange.respondStream({ status: 200, headers: [['content-type', PROMETHEUS_TYPE], ...headers] })
  void sendPieces(writer, renderPrometheus(showsNames ? pieces : pieces.map(withoutNames)))
    .catch(error => log.warn({ err: error, cid }, 'a metrics response was interrupted'))
    .then(isSent => isSent === true || exchange.abort())
}

function withoutNames(families: Measures): Measures {
  return families.filter(
    ({ head }) => head !== headOf('waiter_service_info') && head !== headOf('waiter_service_tokens'),
  )
}
