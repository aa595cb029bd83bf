import type { Durations } from '@waiter/base'
import type { LeaderLink } from '@waiter/protocol'
import type { ProxyStats } from '@waiter/proxy'
import type { RouterGossip, RouterMetrics, ServiceTable, TokenReplica } from '@waiter/router'
import { renderMeter } from './render-service.ts'

/** The sources of a router's metrics. */
export interface MetricsSources {
  readonly options: {
    readonly nodeId: string
    readonly routerId: string
    readonly version: string
    readonly worker?: number | undefined
    readonly readEventLoopDelay?: () => Durations
  }
  readonly table: ServiceTable
  readonly tokens: TokenReplica
  readonly metrics: RouterMetrics
  readonly errorCounts: () => ReadonlyMap<string, number>
  readonly stats: () => ProxyStats | undefined
  readonly leader: () => LeaderLink | undefined
  /** Undefined if gossip is disabled on this router. */
  readonly gossip: RouterGossip | undefined
}

/** Renders the router-wide metrics in the format of `/metrics`. */
export function renderWaiterMetrics(sources: MetricsSources, nowMs: number): Record<string, unknown> {
  const { metrics, table, tokens, stats, leader } = sources
  const engine = stats()
  return {
    core: {
      counters: {
        leader: { value: leader()?.leader.leaderId === sources.options.nodeId ? 1 : 0 },
        'leader-connected': { value: leader()?.leader.isConnected ? 1 : 0 },
        server: engine ?? {},
        services: { value: table.size },
        tokens: { value: tokens.size },
      },
      meters: { 'process-errors': renderMeter(metrics.errors, nowMs) },
    },
    requests: {
      counters: Object.fromEntries([...metrics.apiCalls].sort(([a], [b]) => (a < b ? -1 : 1))),
    },
  }
}
