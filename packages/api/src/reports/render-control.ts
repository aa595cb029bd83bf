import { setImmediate as nextTurn } from 'node:timers/promises'
import { MIB } from '@waiter/base'
import type { ControlReport, InstanceCounts } from '@waiter/protocol'
import type { Measures } from '@waiter/router'
import { Page } from './prometheus-page.ts'

/** How many services are rendered before yielding to the event loop. */
const SERVICES_PER_PIECE = 16

/**
 * Yields the metrics of this node's control process. Only the leader reports cluster-wide metrics, so no series appears
 * on two nodes.
 */
export async function* measureControl(asking: Promise<ControlReport> | undefined): AsyncGenerator<Measures> {
  if (asking === undefined) return
  const report = await asking.catch(() => undefined)
  const own = new Page({})
  own.add('waiter_control_up', report === undefined ? 0 : 1)
  if (report !== undefined) addProcessFigures(own, report)
  yield own.families()
  const services = report?.services ?? []
  for (let first = 0; first < services.length; first += SERVICES_PER_PIECE) {
    await nextTurn()
    const page = new Page({})
    for (const counts of services.slice(first, first + SERVICES_PER_PIECE)) addInstanceFigures(page, counts)
    yield page.families()
  }
}

function addProcessFigures(page: Page, report: ControlReport): void {
  const leads = report.leaderId === report.nodeId
  page.add('waiter_control_leader', leads ? 1 : 0, { node: report.nodeId })
  page.add('waiter_control_term', report.term)
  page.add('waiter_control_disk_wait_seconds', report.diskWaitMs / 1000)
  page.addDurations('waiter_control_disk_sync_seconds', report.diskSyncs)
  page.addDurations('waiter_control_event_loop_delay_seconds', report.eventLoopDelay)
  const { isUp = true, isWritable = true, lost = 0 } = report.redis ?? {}
  page.add('waiter_redis_down', isUp ? 0 : 1)
  page.add('waiter_redis_read_only', isUp && !isWritable ? 1 : 0)
  page.add('waiter_redis_lost_tokens', lost)
  if (leads) addClusterFigures(page, report)
}

function addClusterFigures(page: Page, { members, hosts, commitIndex }: ControlReport): void {
  for (const { id, nodeId, role, active, matchIndex } of members) {
    // Label the series with the Raft member id as well as the node, because a node that has lost its Raft log is listed
    // as two members for a while.
    const labels = { node: nodeId, member: id }
    page.add('waiter_member_up', active ? 1 : 0, { ...labels, role })
    page.add('waiter_member_lag_entries', Math.max(0, commitIndex - matchIndex), labels)
  }
  for (const { hostId, contact, drains, instances } of hosts) {
    const labels = { host: hostId, node: members.find(member => member.hostId === hostId)?.nodeId ?? '' }
    page.add('waiter_host_up', contact === 'up' ? 1 : 0, labels)
    page.add('waiter_host_draining', drains ? 1 : 0, labels)
    page.add('waiter_host_instances', instances, labels)
  }
}

function addInstanceFigures(page: Page, counts: InstanceCounts): void {
  const { serviceId: service, tokens = [], starts, failures, startTimes, standby } = counts
  if (tokens.length > 0) page.add('waiter_service_tokens', 1, { service, token: tokens.toSorted().join(',') })
  for (const [reason, count] of Object.entries(starts))
    page.add('waiter_instance_starts_total', count, { service, reason })
  for (const [reason, count] of Object.entries(failures))
    page.add('waiter_instance_failures_total', count, { service, reason })
  page.add('waiter_instance_memory_kills_total', failures.memory ?? 0, { service })
  page.addDurations('waiter_instance_start_seconds', startTimes, { service })
  page.add('waiter_service_bottleneck', counts.isAtBottleneck ? 1 : 0, { service })
  if (standby === undefined) return
  page.add('waiter_standby_memory_bytes', standby.memMb * MIB, { service })
  page.add('waiter_standby_seconds_total', standby.seconds, { service })
  page.add('waiter_standby_saved_starts_total', standby.savedStarts, { service })
}
