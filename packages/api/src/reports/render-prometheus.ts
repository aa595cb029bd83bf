import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Measures, RouterGossip, ServiceRuntime } from '@waiter/router'
import { Page } from './prometheus-page.ts'
import type { MetricsSources } from './render-waiter.ts'

/** How many services are measured before yielding to the event loop. This is about a millisecond of work. */
const SERVICES_PER_PIECE = 4
/** How much text is rendered before yielding to the event loop. */
const TEXT_PER_PIECE = 32 * 1024
/** These statuses are listed from the start, because `rate()` cannot see an increase in the first sample of a series. */
const NO_ERRORS = [500, 502, 503, 504].map(status => [status, 0] as const)

/**
 * Collects metrics for Prometheus (text format 0.0.4) without a client library: they are kept as plain numbers, which
 * cost the hot path nothing, and are formatted only here. Services without data on this router are left out.
 */
export async function* measureForPrometheus(sources: MetricsSources, nowMs: number): AsyncGenerator<Measures> {
  const { worker } = sources.options
  const labels = worker === undefined ? {} : { worker }
  const routerPage = new Page(labels)
  addRouterFigures(routerPage, sources, nowMs)
  yield routerPage.families()
  const ids = sources.table.countedIds()
  for (let first = 0; first < ids.length; first += SERVICES_PER_PIECE) {
    await nextTurn()
    const page = new Page(labels)
    const services = ids.slice(first, first + SERVICES_PER_PIECE).flatMap(id => sources.table.view(id) ?? [])
    for (const service of services.filter(hasFigures)) addServiceFigures(page, service)
    yield page.families()
  }
}

function hasFigures({ counts, machine, summary, fallbacks }: ServiceRuntime): boolean {
  return counts.total > 0 || fallbacks.source > 0 || machine.waitingForeign > 0 || isWithdrawn(summary)
}

/**
 * Renders the metrics of several routers as one Prometheus page. The lines are grouped by metric family, because the
 * text format requires a family's series to be adjacent.
 */
export async function* renderPrometheus(pieces: readonly Measures[]): AsyncGenerator<Uint8Array> {
  const linesByHead = new Map<string, string[]>()
  for (const { head, lines } of pieces.flat()) {
    const known = linesByHead.getOrInsertComputed(head, () => [])
    for (const line of lines) known.push(line)
  }
  let text = ''
  for (const [head, lines] of linesByHead) {
    text += `${head}\n`
    for (const line of lines) {
      text += `${line}\n`
      if (text.length < TEXT_PER_PIECE) continue
      yield Buffer.from(text)
      text = ''
      await nextTurn()
    }
  }
  if (text !== '') yield Buffer.from(text)
}

/** Reports how many of the node's other workers did not respond to the scrape. */
export function measureSilence(silent: number): Measures {
  const page = new Page({})
  page.add('waiter_workers_silent', silent)
  return page.families()
}

function addRouterFigures(
  page: Page,
  { options, stats, leader, table, tokens, metrics, gossip, errorCounts }: MetricsSources,
  nowMs: number,
): void {
  page.add('waiter_info', 1, { router: options.routerId, version: options.version })
  page.add('waiter_leader_connected', leader()?.leader.isConnected ? 1 : 0)
  for (const { name, outage } of leader()?.platforms ?? [])
    page.add('waiter_platform_up', outage === null ? 1 : 0, { platform: name })
  for (const [outcome, count] of Object.entries(table.noWakeCounts))
    page.add('waiter_no_wake_requests_total', count, { outcome })
  page.add('waiter_services', table.size)
  page.add('waiter_tokens', tokens.size)
  page.add('waiter_process_uptime_seconds', nowMs / 1_000)
  const { user, system } = process.cpuUsage()
  page.add('waiter_process_cpu_seconds_total', (user + system) / 1e6)
  page.add('waiter_process_resident_memory_bytes', process.memoryUsage.rss())
  if (options.readEventLoopDelay) page.addDurations('waiter_event_loop_delay_seconds', options.readEventLoopDelay())
  for (const [code, count] of errorCounts()) page.add('waiter_errors_total', count, { code })
  const engine = stats()
  if (engine !== undefined) {
    page.add('waiter_client_connections', engine.clientConnections)
    page.add('waiter_upstream_connections', engine.upstreamConnections)
    page.add('waiter_http_requests_total', engine.requestsTotal)
    page.add('waiter_http_refused_total', engine.refusedTotal)
    page.add('waiter_http2_stream_limit_reached_total', engine.streamLimitReachedTotal)
  }
  addExchangeFigures(page, table.exchangeCounts())
  addGossipFigures(page, gossip)
  for (const [endpoint, count] of metrics.apiCalls) page.add('waiter_api_calls_total', count, { endpoint })
}

function addExchangeFigures(page: Page, counts: ReturnType<MetricsSources['table']['exchangeCounts']>): void {
  if (counts === undefined) return
  const { lent, borrowed, borrowedUnused, served, lentNow, borrowedNow } = counts
  page.add('waiter_slots_lent_total', lent)
  page.add('waiter_slots_borrowed_total', borrowed)
  page.add('waiter_slots_borrowed_in_vain_total', borrowedUnused)
  page.add('waiter_borrowed_requests_total', served)
  page.add('waiter_slots_lent', lentNow.length)
  page.add('waiter_slots_borrowed', borrowedNow.length)
}

const MEMBER_STATES = ['alive', 'suspect', 'dead', 'left'] as const

function addGossipFigures(page: Page, gossip: RouterGossip | undefined): void {
  if (gossip === undefined) return
  const { member, advice, unshared } = gossip
  page.add('waiter_gossip_member', member === undefined ? 0 : 1)
  if (member === undefined) return
  const members = member.members()
  for (const state of MEMBER_STATES) {
    const count = members.filter(other => other.state === state).length
    page.add('waiter_gossip_members', count, { state })
  }
  const status = member.status()
  page.add('waiter_gossip_local_health', status.localHealth)
  page.add('waiter_gossip_view_hash', status.viewHash)
  page.add('waiter_gossip_streams', status.streams)
  page.add('waiter_gossip_advice', advice.size)
  page.add('waiter_gossip_advice_unshared_total', unshared)
  page.add('waiter_gossip_packets_sent_total', status.packetsSent)
  page.add('waiter_gossip_packets_received_total', status.packetsReceived)
  for (const [reason, count] of Object.entries(status.packetsRefused))
    page.add('waiter_gossip_packets_refused_total', count, { reason })
  page.add('waiter_gossip_bytes_sent_total', status.bytesSent)
  page.add('waiter_gossip_bytes_received_total', status.bytesReceived)
  page.add('waiter_gossip_strangers_total', status.strangers)
  page.add('waiter_gossip_stream_failures_total', status.streamFailures)
  page.add('waiter_gossip_suspicions_total', status.suspicions)
  page.add('waiter_gossip_refutations_total', status.refutations)
  page.add('waiter_gossip_rows_refused_total', status.rowsRefused)
  page.add('waiter_gossip_row_gaps_total', status.rowGaps)
}

function addServiceFigures(page: Page, runtime: ServiceRuntime): void {
  const { id: service, counts, machine, metrics, summary, definition, leases, fallbacks } = runtime
  const labels = { service, metric_group: definition.effective['metric-group'] }
  const slots = machine.counts()
  const { name = '', version } = definition.effective
  const tokens = new Set((summary?.sourceTokens.flat() ?? runtime.sourceTokens).map(({ token }) => token))
  // Emit one info series per service, so that PromQL queries can join on it to get the token, name and version labels.
  page.add('waiter_service_info', 1, { ...labels, token: [...tokens].sort().join(','), name, version })
  page.add('waiter_requests_total', counts.total, labels)
  page.add('waiter_requests_outstanding', counts.outstanding, labels)
  page.add('waiter_requests_async', counts.async, labels)
  page.add('waiter_requests_waiting', slots.waiting, labels)
  page.add('waiter_queue_timeouts_total', metrics.queueTimeouts, labels)
  page.add('waiter_fallback_requests_total', fallbacks.source, labels)
  const withdrawn = isWithdrawn(summary) ? 1 : 0
  page.add('waiter_version_withdrawn', withdrawn, labels)
  for (const [status, count] of new Map([...NO_ERRORS, ...metrics.statuses]))
    page.add('waiter_responses_total', count, { ...labels, status })
  page.add('waiter_requests_waiting_foreign', machine.waitingForeign, labels)
  page.add('waiter_slots_assigned', slots.slotsAssigned, labels)
  page.add('waiter_slots_in_use', slots.slotsInUse, labels)
  page.add('waiter_instances_assigned', leases.size, labels)
  page.add('waiter_instances_ejected', slots.ejectedInstanceIds.length, labels)
  page.add('waiter_instances_healthy', summary?.healthy ?? 0, labels)
  page.add('waiter_instances_requested', summary?.requested ?? 0, labels)
  page.addHistogram('waiter_request_seconds', metrics.process, labels)
  page.addHistogram('waiter_backend_response_seconds', metrics.backendResponse, labels)
  page.addHistogram('waiter_slot_wait_seconds', metrics.getInstance, labels)
}

function isWithdrawn(summary: ServiceRuntime['summary']): boolean {
  return summary?.successions.some(succession => succession.kind === 'withdrawn') ?? false
}
