import type { Logger } from '@waiter/base'
import type { ControlReport } from '@waiter/protocol'
import type { Exchange } from '@waiter/proxy'
import type { RouterOptions } from '@waiter/router'
import { measureControl } from '../reports/render-control.ts'
import { measureDisks, measureDiskUsers } from '../reports/render-disks.ts'
import { sendMetricsPage } from './send-metrics-page.ts'

export interface ControlMetricsSources extends Pick<RouterOptions, 'nodeId' | 'readDisks' | 'listFullDisks'> {
  measure(): Promise<ControlReport>
  readonly log: Logger
}

/** Answers a Prometheus scrape of a node that has no router. */
export async function sendControlMetrics(
  exchange: Exchange,
  sources: ControlMetricsSources,
  showsNames: boolean,
): Promise<void> {
  const [control, ...disks] = await Promise.all([
    Array.fromAsync(measureControl(sources.measure())),
    measureDisks(sources.readDisks),
    measureDiskUsers(sources, showsNames),
  ])
  sendMetricsPage(exchange, [...control, ...disks], { showsNames, headers: [], log: sources.log })
}
