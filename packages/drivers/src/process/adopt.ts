import { setImmediate as nextTurn } from 'node:timers/promises'
import { momentOf, type ServiceId } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'
import { isBypassService } from '@waiter/services'
import { Cgroup } from './cgroup.ts'
import type { ContainerRuntime } from './container-runtime.ts'
import { endOrphans } from './end-orphans.ts'
import type { EndedInstance } from './ended/ended-files.ts'
import { fixedPortOf, releasePorts } from './fixed-port.ts'
import { Instance, type InstanceContext } from './instance.ts'
import { readLastWords } from './log-files.ts'
import type { PortHolder } from './port-rules.ts'
import { isAlive } from './process-table.ts'
import { ProcessWorkload } from './process-workload.ts'
import type { FindIdentity } from './run-as-user.ts'
import { applyEnded, createServiceState, type ServiceState } from './service-state.ts'
import { readChangeMs, type StoredInstance } from './state-files.ts'
import type { Workload } from './workload.ts'

/** The files of this many services are read before the event loop gets a turn. That takes a few milliseconds. */
const SERVICES_PER_TURN_MAX = 25

/** `containers` is null on a host without an engine. */
interface Adopter {
  readonly context: InstanceContext
  readonly containers: ContainerRuntime | null
}

/** The state adopted from an earlier Waiter. */
export interface Adoption {
  readonly services: Map<ServiceId, ServiceState>
  readonly adopted: readonly Instance[]
  /** Instances that ended while no scheduler watched them. */
  readonly lost: readonly InstanceRecord[]
  /** All instances that do not run any more, also those of deleted services. */
  readonly ended: readonly EndedInstance[]
  /** The services whose deletion an earlier Waiter began, and whose containers may still run. */
  readonly doomed: readonly ServiceState[]
}

/**
 * Adopts the state that an earlier Waiter left in the data directory. Running instances keep running, ended ones are
 * recorded, and instance processes that have no state file are killed. An unreadable file does not abort the adoption.
 */
export async function adoptServices(context: InstanceContext, containers: ContainerRuntime | null): Promise<Adoption> {
  const services = new Map<ServiceId, ServiceState>()
  const adopted: Instance[] = []
  const others: StoredInstance[] = []
  const doomed: ServiceState[] = []
  for (const { id, stored, instances } of await readServices(context)) {
    const isKnown = stored !== null && stored.definition.id === id
    // Orphaned processes are killed below, but a container can be stopped only while its engine answers. Its service
    // stays listed until then, or the leader could start a `single-instance` service on another host.
    const stray = instances.find(
      one => containers !== null && mayRunContainer(context, one) && one.definition.id === id,
    )
    const kept = isKnown ? stored : stray && { definition: stray.definition, requested: 0 }
    const service = kept ? createServiceState(kept.definition, kept.requested, context.clock.nowMs()) : null
    if (service !== null) services.set(id, service)
    if (service !== null && !isKnown) doomed.push(service)
    for (const instance of instances) {
      const taken = service === null ? null : adoptInstance({ context, containers }, service, instance)
      if (taken !== null) adopted.push(taken)
      else others.push(instance)
    }
  }
  // With a fixed port, an ended instance has released the very port that its successor holds.
  for (const { record, workload } of adopted) if (workload.portGuard !== undefined) context.ports.adopt([record.port])
  await endOrphans(context, adopted, others)
  const unended = new Set(others.filter(({ hasEnded }) => !hasEnded).map(({ record }) => record.instanceId))
  const lost = [...services.values()].flatMap(({ ended }) => ended.filter(({ instanceId }) => unended.has(instanceId)))
  const ended = others.map(({ definition, record, hasEnded }) => {
    const sandbox = context.files.sandboxes.find(record.serviceId, record.instanceId)
    return { definition, record, sandbox, isLost: !hasEnded }
  })
  return { services, adopted, lost, ended, doomed }
}

/** Keeps the ports of adopted instances closed, or closes them if an earlier release has left them open. */
export async function closeAdoptedPorts(
  { portFilter }: InstanceContext,
  adopted: readonly Instance[],
  findIdentity: FindIdentity,
): Promise<void> {
  if (portFilter === null) return
  const holders = new Map<number, PortHolder>()
  for (const { record, setup, workload } of adopted) {
    const { effective } = setup.definition
    const { container } = workload.stored
    if (container?.isPublished === false || isBypassService(effective)) continue
    // If the account has been deleted, only root may connect.
    const holder = container
      ? 'container'
      : ((await findIdentity(effective['run-as-user']).catch(() => null))?.uid ?? 0)
    for (const port of [record.port, ...record.extraPorts]) holders.set(port, holder)
  }
  await portFilter.adopt(holders)
}

/** Reading the files of thousands of services takes seconds, in which a new leader must keep sending heartbeats. */
async function readServices({ files }: InstanceContext) {
  const found = []
  for (const id of files.listServiceIds()) {
    found.push({ id, stored: files.readService(id), instances: files.readInstances(id) })
    if (found.length % SERVICES_PER_TURN_MAX === 0) await nextTurn()
  }
  return found
}

function mayRunContainer(context: InstanceContext, { container, hasEnded, bootId }: StoredInstance): boolean {
  return container !== undefined && !hasEnded && bootId === context.bootId
}

function adoptInstance(adopter: Adopter, service: ServiceState, stored: StoredInstance): Instance | null {
  const { context } = adopter
  const { record } = stored
  if (stored.hasEnded) {
    recordEnded(adopter, service, stored)
    return null
  }
  const { definition } = service
  const sandbox = context.files.sandboxes.find(record.serviceId, record.instanceId)
  const workload = stored.bootId === context.bootId ? findWorkload(adopter, { ...stored, definition }, sandbox) : null
  if (workload === null) {
    const ended = describeLost(context, stored)
    trySaving(context, () => context.files.writeInstance({ ...stored, hasEnded: true, record: ended }))
    recordEnded(adopter, service, { ...stored, record: ended })
    if (record.standby !== undefined) {
      // An instance that ends on standby is not replaced.
      service.requested = Math.max(0, service.requested - 1)
      trySaving(context, () => context.files.writeService({ definition, requested: service.requested }))
    }
    return null
  }
  const instance = new Instance(context, { definition, record, sandbox, workload, streak: 0 })
  service.running.set(record.instanceId, instance)
  return instance
}

/** A full disk must not keep this node from leading. The next adoption finds the same again. */
function trySaving({ log }: InstanceContext, save: () => void): void {
  try {
    save()
  } catch (cause) {
    log.error({ cause: String(cause) }, 'cannot save that an instance has ended')
  }
}

/** Returns null if the process has ended. Whether a container runs is asked later, because its engine may be down. */
function findWorkload({ context, containers }: Adopter, stored: StoredInstance, sandbox: string): Workload | null {
  const { pid, startTicks, container, definition, record } = stored
  if (container !== undefined) return containers?.adopt(container, record, definition, sandbox) ?? null
  if (pid === null || startTicks === null || !isAlive(pid, startTicks)) return null
  context.ports.adopt([record.port, ...record.extraPorts])
  if (stored.cgroup !== undefined) Cgroup.restoreLimit(stored.cgroup, Math.ceil(definition.effective.mem * 2 ** 20))
  const cgroup = stored.cgroup === undefined ? null : Cgroup.find(stored.cgroup)
  return new ProcessWorkload(context, { pid, startTicks, sandbox, child: null, cgroup, definition })
}

function recordEnded({ context, containers }: Adopter, service: ServiceState, stored: StoredInstance): void {
  const { record, container } = stored
  if (record.healthyAtMs !== null) {
    const endedAtMs = momentOf(record.endedAtMs ?? 0, context.clock)
    if (container === undefined) releasePorts(context.ports, record, fixedPortOf(service.definition), endedAtMs)
    else containers?.rest(container, record, endedAtMs)
  }
  for (const dropped of applyEnded(service, record)) {
    context.files.removeInstance(dropped.serviceId, dropped.instanceId)
  }
}

/** Describes an instance whose exit was not observed. */
function describeLost(context: InstanceContext, stored: StoredInstance): InstanceRecord {
  const sandbox = context.files.sandboxes.find(stored.record.serviceId, stored.record.instanceId)
  const isIntent = stored.pid === null && stored.container === undefined
  // A restart of the machine is no failure of the application, so it must not count against its version.
  const hasFailed = !isIntent && stored.bootId === context.bootId
  const { stderrTail, ...findings } = hasFailed ? readLastWords(sandbox) : { stderrTail: '' }
  return {
    ...stored.record,
    state: hasFailed ? 'failed' : 'killed',
    endedAtMs: context.clock.wallMs(),
    message: isIntent
      ? 'Waiter stopped while starting it'
      : hasFailed
        ? describeLoss(stored)
        : 'Ended when the machine was restarted',
    stderrTail,
    findings: { ...stored.record.findings, ...findings },
  }
}

function describeLoss({ container }: StoredInstance): string {
  if (container === undefined) return 'Ended while Waiter was not running'
  return `This host no longer has a container engine, so Waiter cannot stop the container ${container.name}`
}

/** Removes the files and working directories of untracked instances that were last modified before `beforeMs`. */
export async function removeForgottenDirectories(
  { files, isClosed }: InstanceContext,
  services: ReadonlyMap<ServiceId, ServiceState>,
  beforeMs: number,
): Promise<void> {
  const kept = new Set<string>()
  const former: string[] = []
  for (const [count, serviceId] of files.listServiceIds().entries()) {
    if (count > 0 && count % SERVICES_PER_TURN_MAX === 0) await nextTurn()
    if (isClosed()) return
    const service = services.get(serviceId)
    const known = new Set([...(service?.running.keys() ?? []), ...(service?.ended ?? []).map(r => r.instanceId)])
    for (const { instanceId, writtenAtMs } of files.listInstances(serviceId)) {
      const isKept = known.has(instanceId) || (service?.pending ?? 0) > 0 || writtenAtMs >= beforeMs
      if (isKept) kept.add(files.sandboxes.find(serviceId, instanceId))
      else files.removeInstance(serviceId, instanceId)
    }
    former.push(...files.sandboxes.listFormer(serviceId))
    if (service === undefined) files.removeServiceDirIfEmpty(serviceId)
  }
  // Also remove directories that no state file refers to, for example because the file was unreadable.
  for (const sandbox of [...files.sandboxes.list(), ...former]) {
    if (!kept.has(sandbox) && readChangeMs(sandbox) < beforeMs) files.removeSandbox(sandbox)
  }
}
