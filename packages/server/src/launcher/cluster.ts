import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { leaveGroup } from '@waiter/cluster/host'
import { readMachineSize } from '@waiter/drivers/machine'
import { countWorkers } from '../count-workers.ts'
import { planNodePorts, routersDirectoryOf } from '../host.ts'
import { requireDistinctPorts } from '../listening.ts'
import type { Bind, ChildContext, ClusterSecrets, HostContext } from '../process/messages.ts'
import type { Handover } from '../reload/supervisor-link.ts'
import { accessOf } from './access-cluster.ts'
import type { ClusterSpec } from './cluster-spec.ts'
import { ControlGroup } from './control-group.ts'
import { depart, moveMsOf } from './departure.ts'
import { createHandover, workerOffsetAfter } from './handover.ts'
import { type OpenedHost, openHostOf, takeIn } from './open-host.ts'
import { removeRouterFiles } from './router-files.ts'
import { type RouterAddresses, RouterWorkers } from './router-workers.ts'

/** The grace period for the requests of a node that leaves the cluster. */
const LEAVE_GRACE_MS = 120_000

/** A started node, as printed in the startup message. `--json` prints every field. */
export interface RunningNode {
  readonly id: string
  /**
   * The launcher's pid if there is a single node. Otherwise the pid of the node's control process, or of its first
   * router if it has none, which can be killed without affecting other nodes.
   */
  readonly pid: number
  readonly roles: readonly ('control' | 'router')[]
  /** The HTTP URL to which clients send requests. It is empty on a node without routers. */
  readonly http: string
  /** The HTTPS URL, or undefined without TLS. */
  readonly https: string | undefined
  /** The URL of the public port, if there is one. */
  readonly public: string | undefined
  /** The number of router processes that share the node's port. */
  readonly workers: number
  /** The gRPC address of the node's control process, or of one that its routers use. */
  readonly grpc: string
}

export interface RunningCluster {
  readonly nodes: readonly RunningNode[]
  /** Resolves when the cluster has removed all nodes of this host. */
  readonly left: Promise<void>
  /** How long a stop may wait for instances to move to other hosts. 0 if there are no other hosts. */
  readonly moveMs: number
  readonly handover: Handover
  /** True if the only router or control process runs in this process. */
  readonly isOneProcess: boolean
  stop(graceMs: number): Promise<void>
}

interface HostSpec extends ClusterSpec {
  readonly host: HostContext
  /** The id of the Raft group. */
  readonly group: string
  /** The number of router processes of each node. */
  readonly workers: number
  readonly isOneProcess: boolean
}

/** The routers of one node. */
interface NodeRouters {
  readonly nodeId: string
  readonly workers: RouterWorkers
  readonly count: number
}

/**
 * Starts the nodes of this host. Unless `--roles` says otherwise, each gets routers, and the first one, three or five
 * also get a control process. They are separate processes, so that a burst of proxy work cannot starve the control
 * plane. This process only supervises them.
 */
export async function startCluster(given: ClusterSpec): Promise<RunningCluster> {
  const opened = await openHostOf(given, (host, nodeId) => contextOf({ ...given, host }, nodeId, 'launcher'))
  const { host, nodeIds, members, known } = opened
  const spec: HostSpec = { ...given, host, group: members.file.group, ...planProcesses(given, opened) }
  const { data, log, isOneProcess } = spec
  const left = Promise.withResolvers<void>()
  const routersDirectory = routersDirectoryOf(data.paths.scheduler)
  // Tell the control processes to drain this host only while the routers of all its nodes are draining.
  const onDrain = (): void => controls.drain(routers.length > 0 && routers.every(({ workers }) => workers.isDraining))
  // When a router exits, tell the other routers of this host. They report the exit to the leader, which then need not
  // wait for a timeout.
  const onEnd = (routerId: string): void => {
    for (const { workers } of routers) workers.send({ kind: 'router-ended', routerId })
  }
  const routers: NodeRouters[] = nodeIds.map((nodeId, index) =>
    createRouters(spec, { nodeId, index, nodes: nodeIds.length, onDrain, onEnd }, () => controls),
  )
  const controls: ControlGroup = new ControlGroup({
    members,
    known,
    host,
    ports: planNodePorts(spec.settings),
    schedulerDirectory: data.paths.scheduler,
    archiveDirectory: data.paths.archives,
    isInner: isOneProcess,
    httpBindOf: nodeId =>
      spec.workers === 0 && nodeIds.includes(nodeId) ? httpBindOf(spec, nodeIds.indexOf(nodeId)) : undefined,
    context: nodeId => contextOf(spec, nodeId, 'control'),
    onChange: members => {
      for (const { workers } of routers) {
        workers.send({ kind: 'members', members })
        workers.reviewPriority()
      }
    },
    onRemoved: async nodeId => {
      const index = routers.findIndex(node => node.nodeId === nodeId)
      if (index >= 0) await routers.splice(index, 1)[0]?.workers.stop(LEAVE_GRACE_MS)
      // The last file also names the routers of other hosts, which the remaining instances need.
      if (routers.length > 0) removeRouterFiles(routersDirectory, id => id === nodeId, log)
    },
    onOutdated: spec.onOutdated,
    onRetired: () => {
      if (routers.length === 0) left.resolve()
    },
    log,
  })
  // Stop the routers first, so that no request is accepted while the instances stop.
  const stop = async (graceMs: number): Promise<void> => {
    await Promise.all(routers.map(({ workers }) => workers.stop(graceMs)))
    await controls.stop(graceMs)
  }
  for (const { workers } of routers) await workers.requireFreePorts(spec.predecessor?.ports)
  await controls.start()
  try {
    const started = [...routers]
    const addresses = await settleAll(started.map(({ workers }) => workers.start()))
    await settleMembers(spec, opened, controls)
    const nodes = started.map((node, index) =>
      describeNode(node, addresses[index] as RouterAddresses, { ...opened, controls, isAlone: nodeIds.length === 1 }),
    )
    controls.settle()
    removeRouterFiles(routersDirectory, id => !nodeIds.includes(id), log)
    const departure = { routers, controls, settings: spec.settings, log }
    return {
      nodes,
      left: left.promise,
      isOneProcess,
      handover: createHandover({ ...spec, routers, controls, addresses, noteRouterEnded: onEnd }),
      get moveMs() {
        return moveMsOf(departure)
      },
      stop: async graceMs => {
        await depart(departure)
        await stop(graceMs)
      },
    }
  } catch (error) {
    // If this start is part of a reload, stop the control processes but keep the instances running, because the old
    // routers still use them.
    if (spec.predecessor !== undefined) await controls.suspend(0)
    await stop(0)
    throw error
  }
}

function planProcesses(
  { options, settings }: ClusterSpec,
  { nodeIds, members }: OpenedHost,
): Pick<HostSpec, 'workers' | 'isOneProcess'> {
  const wanted = options.workers ?? settings.workers
  const workers = options.roles === 'control' ? 0 : countWorkers(wanted, nodeIds.length, readMachineSize().cpus)
  const children = workers * nodeIds.length + members.file.members.length + members.newcomers.length
  return { workers, isOneProcess: !options.hasLauncher && children === 1 }
}

/** Adds this host's new control nodes to the Raft group, removes its surplus ones, and waits for a leader. */
async function settleMembers(spec: HostSpec, { members, nodeIds }: OpenedHost, controls: ControlGroup): Promise<void> {
  const { options, log } = spec
  const access = accessOf(contextOf(spec, nodeIds[0] ?? '', 'launcher'))
  const seeds = (): string[] => [...controls.members.map(({ grpc }) => grpc), ...options.join]
  const taken = await takeIn(members.newcomers, { seeds, access, log })
  await Promise.all(taken.map(({ id, node }) => controls.add(id, node)))
  await controls.led()
  if (members.unwanted.length > 0)
    void leaveGroup({ seeds, access, nodes: members.unwanted, log }).catch(error =>
      log.error({ err: error }, 'could not remove surplus control nodes from the cluster'),
    )
}

/** Waits for all promises even if one rejects, so that nothing is left half started. */
async function settleAll<T>(promises: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(promises)
  return await Promise.all(promises)
}

function describeNode(
  { nodeId, workers, count }: NodeRouters,
  addresses: RouterAddresses,
  cluster: { readonly controls: ControlGroup; readonly controlIds: readonly string[]; readonly isAlone: boolean },
): RunningNode {
  const { controls, controlIds, isAlone } = cluster
  const own = controls.members.find(member => member.nodeId === nodeId)
  return {
    id: nodeId,
    pid: isAlone ? process.pid : (controls.pidOf(nodeId) ?? workers.pid ?? 0),
    roles: [...(controlIds.includes(nodeId) ? ['control' as const] : []), ...(count > 0 ? ['router' as const] : [])],
    ...addresses,
    workers: count,
    grpc: (own ?? controls.members[0])?.grpc ?? '',
  }
}

interface NodeRoutersSpec {
  readonly nodeId: string
  readonly index: number
  /** The number of nodes on this host. */
  readonly nodes: number
  /** Called when the node's workers start or stop draining. */
  readonly onDrain: () => void
  /** Called when one of the node's workers has exited. */
  readonly onEnd: (routerId: string) => void
}

function createRouters(
  spec: HostSpec,
  { nodeId, index, nodes, onDrain, onEnd }: NodeRoutersSpec,
  controls: () => ControlGroup,
): NodeRouters {
  const { settings, workers: count } = spec
  const securePort = settings['server-options']['ssl-port']
  const publicPort = settings['public-port']
  requireDistinctPorts({ port: httpBindOf(spec, 0).port, securePort, publicPort }, nodes)
  const ports = planNodePorts(settings)
  const workers = new RouterWorkers({
    entry: fileURLToPath(new URL('../router/router-main.ts', import.meta.url)),
    count,
    isInner: spec.isOneProcess,
    bind: httpBindOf(spec, index),
    securePort: securePort === undefined ? undefined : portOfNode(securePort, index),
    publicPort: publicPort === undefined ? undefined : portOfNode(publicPort, index),
    startMessage: worker => {
      const role = worker === 1 ? 'router' : `router-${worker}`
      return {
        ...contextOf(spec, nodeId, role),
        shownSettings: spec.shownSettings,
        seat: workerOffsetAfter(spec.predecessor) + worker,
        requestLogFile: requestLogFileOf(spec, nodeId, role),
        spoolDirectory: spec.data.paths.logs,
        routersDirectory: routersDirectoryOf(spec.data.paths.scheduler),
        measuredDirectories: { data: spec.data.paths.path, 'request-log': spec.settings['request-log'].directory },
        group: spec.group,
        controls: controls().members,
        peerBind: { host: spec.host.listen, port: ports.peers(index * count + worker - 1) },
        gossipBind: { host: spec.host.listen, port: ports.gossip(index * count + worker - 1) },
      }
    },
    risksElection: () => !controls().isEmpty && controls().members.length > 1,
    onNews: news => {
      if (news.kind === 'controls') controls().learn(news.members, news.version)
    },
    onDrain,
    onEnd,
    log: spec.log,
  })
  return { nodeId, workers, count }
}

function contextOf(spec: ClusterSpec & Pick<HostSpec, 'host'>, nodeId: string, role: string): ChildContext {
  const { settings, logTarget, data, host } = spec
  const log =
    logTarget.kind === 'stderr' ? logTarget : { ...logTarget, path: join(data.paths.logs, `${nodeId}-${role}.log`) }
  const clusterSecrets = clusterSecretsOf(spec)
  return { nodeId, host, settings, clusterSecrets, storeSecrets: [...clusterSecrets, data.clusterSecret], log }
}

function requestLogFileOf({ settings, data }: ClusterSpec, nodeId: string, role: string): string {
  return join(settings['request-log'].directory ?? data.paths.logs, `${nodeId}-${role}-requests.log`)
}

/** Returns the configured cluster secrets, or else the one stored in the data directory. */
function clusterSecretsOf({ settings, data }: ClusterSpec): ClusterSecrets {
  const [newest, ...older] = settings['password-store-config'].configured.passwords
  return newest === undefined ? [data.clusterSecret] : [newest, ...older]
}

function httpBindOf({ options, settings }: ClusterSpec, index: number): Bind {
  return { host: settings.host, port: portOfNode(options.port ?? settings.port, index) }
}

/** Assigns consecutive ports to the nodes of this machine. */
function portOfNode(first: number, index: number): number {
  return first === 0 ? 0 : first + index
}
