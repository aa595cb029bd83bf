/** The entry point of a control process. It is a member of the store's Raft group, and runs the leader when elected. */

import { dirname, join } from 'node:path'
import { type Logger, WaiterError } from '@waiter/base'
import { epochClock, openReserve } from '@waiter/base/node'
import {
  createHostSchedulerHandlers,
  HostDeparture,
  HostKeeper,
  Leadership,
  RaftMember,
  watchRecordFormat,
} from '@waiter/cluster'
import { DataRecords, HostData, TemporaryFileRecords } from '@waiter/cluster/data'
import { DotlessFolder, PeerAddresses, readMachineSize } from '@waiter/drivers/process'
import { DataChangeStep, DotlessStep, RecoveryStep } from '@waiter/hosting/host'
import { createCoordinatorHandlers, type Leader } from '@waiter/leader'
import {
  ClusterServiceService,
  CoordinatorServiceService,
  createClusterCalls,
  createClusterHandlers,
  createKeyValueHandlers,
  HostSchedulerServiceService,
  KeyValueServiceService,
  type NodeAuth,
  notLeader,
  type RpcServer,
  type RpcService,
  serveBuilds,
  serveDisk,
  serveHistory,
  serveTasks,
  startRpcServer,
  TaskClients,
} from '@waiter/protocol'
import { createReleaseHandlers, ReleaseServiceService } from '@waiter/protocol/releases'
import { STOP_GRACE_MS_MIN } from '@waiter/schedulers'
import { DATA_FOLDER } from '@waiter/services'
import { openAccessFiles } from '../config/access-files.ts'
import { closesPorts } from '../config/login-defaults.ts'
import { usesOwnHosts } from '../config/platforms.ts'
import { toServicesConfig } from '../config/services-config.ts'
import { openNodeAuth } from '../node-security.ts'
import type { Bind, ControlStart } from '../process/messages.ts'
import { runChild } from '../process/run-child.ts'
import { openSecretSealer } from '../secret-sealer.ts'
import { openOutputForwarder } from '../telemetry/output-forwarder.ts'
import { VERSION } from '../version.ts'
import { openHostDisk } from './applications/open-host-disk.ts'
import { openHostFiles } from './applications/open-host-files.ts'
import { openHostReleases } from './applications/open-host-releases.ts'
import { openHostRunner } from './applications/open-host-runner.ts'
import { openHostTasks } from './applications/open-host-tasks.ts'
import { createCommitStep } from './applications/release-commit.ts'
import { SecretsReader } from './applications/secrets-reader.ts'
import { beginSession, type ControlSession } from './control-session.ts'
import { asClusterNode, askLeader, followMembers, selfOf } from './group-node.ts'
import { keepRelays } from './keep-relays.ts'
import { createLinkStep } from './link-step.ts'
import { noteMembers } from './note-members.ts'
import { openHistory } from './open-history.ts'
import { type HostParts, openHostScheduler } from './open-host-scheduler.ts'
import { checkLeaderScheduler } from './open-leader-scheduler.ts'
import { openTokenStore, withTokenStore } from './open-token-store.ts'

runChild<ControlStart>('start-control', async (message, log, parent) => {
  const { nodeId } = message
  openReserve(dirname(message.schedulerDirectory))
  await checkLeaderScheduler(message.settings)
  const accessFiles = await openAccessFiles(message.settings, log)
  const tokenStore = await openTokenStore(message.settings, log)
  const forwarder = await openOutputForwarder(message, log)
  const { acme } = message.settings
  const keepCertificates = acme && (await (await import('./open-acme.ts')).openAcme(message, acme, log))
  let listMembers = () => message.known
  const peers = new PeerAddresses()
  const listWitnesses = () => ({ group: message.raft.group, members: listMembers() })
  const auth = openNodeAuth(message, listWitnesses, address => peers.note(address))
  const calls = createClusterCalls(auth)
  const [secret] = message.clusterSecrets
  const { advertise } = message.host
  const raftBind = { ...message.raftBind, advertise }
  const member = await RaftMember.open({
    nodeId,
    release: VERSION,
    raft: message.raft,
    bind: raftBind,
    leaderSilenceMs: message.settings['cluster-config']['leader-silence-ms'],
    secret,
    calls,
    log,
  })
  listMembers = () => member.book.all
  if (closesPorts(message.settings)) noteMembers(member, peers)
  const store = withTokenStore(member.store, tokenStore, message.raft.group)
  const { hostId } = message.host
  const releases = await openHostReleases(message, member, auth, log)
  const history = openHistory(message, member, auth)
  const departure = new HostDeparture({
    hostId,
    ask: async () => leadership.current?.fleet.describeHosts() ?? (await askLeader(member, calls)).hosts,
    onChange: () => leadership.current?.fleet.review(),
    onEnd: why => parent.tell({ kind: 'departed', why }),
    log,
  })
  const drains = (): boolean => departure.drains
  const capacity = readMachineSize()
  const dataRecords = new DataRecords(store, log)
  const folder = join(dirname(message.schedulerDirectory), DATA_FOLDER)
  const dotless = new DotlessFolder(message.schedulerDirectory, log)
  const show = (path: string) => dotless.show(path)
  const givesFiles = message.settings['scheduler-config'].process['create-accounts']
  const hostData = new HostData({ hostId, folder, show, givesFiles, records: dataRecords, clock: epochClock, log })
  const peek = (key: string) => member.store.peek(key)
  const fileRecords = new TemporaryFileRecords(store, peek, log)
  const runner = openHostRunner(message, releases.store, { store: member.store, peek }, () => dataRecords.all(), log)
  const secrets = new SecretsReader({
    store,
    peek,
    sealer: openSecretSealer(message),
    config: toServicesConfig(message.settings),
  })
  const engineSettings = message.settings['scheduler-config'].containers
  const stopping = new AbortController()
  const imageParts = { store, peek: (key: string) => member.store.peek(key), signal: stopping.signal, runner, log }
  const containers =
    engineSettings?.socket === undefined
      ? undefined
      : (await import('./open-host-containers.ts')).openHostContainers(
          message,
          { ...engineSettings, socket: engineSettings.socket },
          { ...imageParts, notes: fileRecords },
        )
  const { keepStep, labeller, releaseFiles, observer } = openHostFiles(
    runner,
    message.schedulerDirectory,
    fileRecords,
    hostData,
  )
  const keepSteps = containers === undefined ? [keepStep] : [keepStep, containers.keepStep]
  const diskParts = { store: member.store, peek, releases, runner, dataRecords, notes: fileRecords, containers, log }
  const disk = openHostDisk(message, diskParts)
  const dataSteps = [
    hostData,
    ...disk.startSteps,
    ...keepSteps,
    new RecoveryStep(runner.host),
    new DotlessStep(runner.host, dotless),
  ]
  const commitStep = createCommitStep({ store: member.store, peek })
  const releaseSteps = [keepStep.formerStep, runner.startStep, commitStep, labeller]
  const lastSteps = [secrets.startStep, createLinkStep(message), releaseFiles, new DataChangeStep()]
  const startSteps = [...(containers?.startSteps ?? []), ...releaseSteps, ...dataSteps, ...lastSteps]
  const ownTasks = openHostTasks(message, runner.host, { startSteps, containers }, labeller)
  const instanceSteps = [ownTasks.instanceStep, ...startSteps]
  const hostParts: HostParts = { forwarder, startSteps: instanceSteps, observer, containers, disk, peers }
  const hostTasks = new TaskClients(auth, () => member.places())
  const keeper = new HostKeeper({
    hostId,
    capacity,
    drains,
    log,
    open: fence => openHostScheduler(message, log, hostParts, fence),
  })
  const leadership: Leadership<ControlSession> = new Leadership<ControlSession>({
    begin: (term, signal) =>
      beginSession(
        {
          message,
          member,
          calls,
          store,
          releases,
          history,
          keeper,
          capacity,
          auth,
          drains,
          hostParts,
          hostTasks,
          secrets,
          dataRecords,
          keepCertificates,
          accessFiles,
          log,
        },
        term,
        signal,
      ),
    onChange: session => parent.tell({ kind: 'leadership', leads: session !== undefined }),
    log,
  })
  const currentLeader = (): Leader => {
    const leader = leadership.current?.leader
    if (leader === undefined || member.store.node.role !== 'leader') throw notLeader(member.leaderNews().leaderId)
    return leader
  }
  const view = () => ({
    hosts: leadership.current?.fleet.describeHosts() ?? [],
    routers: leadership.current?.leader.describeRouters() ?? [],
  })
  const countInstances = () => leadership.current?.leader.countInstances() ?? []
  const describeRedis = () => tokenStore?.health
  const node = asClusterNode(message, member, { calls, view, countInstances, describeRedis, log })
  const hostHandlers = createHostSchedulerHandlers(hostId, keeper, log, usesOwnHosts(message.settings))
  const server = await serve(
    { ...message.bind, advertise },
    [
      { definition: CoordinatorServiceService, handlers: { ...createCoordinatorHandlers(currentLeader, log) } },
      { definition: KeyValueServiceService, handlers: { ...createKeyValueHandlers(store, log) } },
      { definition: ClusterServiceService, handlers: { ...createClusterHandlers(node, log) } },
      { definition: ReleaseServiceService, handlers: { ...createReleaseHandlers(releases.store, releases.held, log) } },
      serveHistory(history.local),
      serveDisk(hostId, disk.find),
      serveTasks(hostId, ownTasks, () => leadership.current?.scheduler.tasks),
      serveBuilds({
        hostId,
        drains,
        follow: (order, signal) =>
          runner.builds.follow(order, signal, {
            ...containers?.buildOffer,
            platforms: leadership.current?.scheduler.builds,
          }),
        builds: runner.builds,
      }),
      { definition: HostSchedulerServiceService, handlers: { ...hostHandlers } },
    ],
    auth,
    log,
  )
  const { httpBind } = message
  const measure = async () => ({ ...(await node.members()), ...node.measure() })
  const http =
    httpBind && (await (await import('./serve-http.ts')).serveHttp(httpBind, { message, member, measure, peek, log }))
  const self = selfOf(message, { grpc: server.address, raft: member.address })
  followRaft(member, leadership, log)
  keepRelays(message, async () => (await askLeader(member, calls)).routers, stopping.signal, log)
  const stopFormatWatch = watchRecordFormat(member.store, why => parent.tell({ kind: 'outdated', why }), log)
  parent.onMembers(members => member.setPeers(members))
  parent.onDrain(isDraining => departure.set(isDraining))
  const announcer = followMembers({ message, member, self, calls, parent, log })
  log.info({ address: server.address, raft: member.address, member: message.raft.id }, 'control process ready')
  return {
    address: server.address,
    raftAddress: member.address,
    sinceMs: self.sinceMs,
    stop: async (graceMs, { stopsInstances }) => {
      announcer.stop()
      stopFormatWatch()
      departure.stop()
      const buildsEnded = runner.close()
      const tasksEnded = ownTasks.close({ stopsTasks: stopsInstances })
      releases.stop()
      hostData.stop()
      stopping.abort()
      const lastLeader = leadership.current?.leader
      if (stopsInstances && (await member.handOver())) leadership.set(undefined)
      const session = await leadership.freeze()
      const instanceGraceMs = Math.max(graceMs, STOP_GRACE_MS_MIN)
      const announce = (withinMs: number): void => parent.tell({ kind: 'stops-instances', withinMs })
      // Stop the instances before closing the server, so that a leader on another host is told that they have ended.
      if (session === undefined && stopsInstances) await keeper.stopAll(instanceGraceMs, announce)
      await tasksEnded
      keeper.close()
      server.close()
      session?.leader.stop()
      if (stopsInstances) await session?.hostScheduler.stopAll(instanceGraceMs, announce)
      else await session?.hostScheduler.stop()
      await keeper.release()
      session?.halt()
      await session?.ended()
      await (session?.leader ?? lastLeader)?.saveHistory()
      history.close()
      dataRecords.stop()
      fileRecords.stop()
      await tokenStore?.close()
      await member.close()
      await buildsEnded
      calls.close()
      hostTasks.close()
      await forwarder?.close()
      await http?.close()
    },
  }
})

/** Follows Raft's events. After a fatal error (a failed disk, a damaged log) this process exits and is restarted. */
function followRaft(member: RaftMember, leadership: Leadership<ControlSession>, log: Logger): void {
  const { node } = member.store
  const follow = (): void => leadership.set(node.role === 'leader' ? node.status().hardState.term : undefined)
  node.subscribe(event => {
    if (event.kind === 'leaderChanged') {
      const { term, role } = event
      log.info({ term, role, leader: member.leaderNews().leaderId }, 'Raft leadership changed')
      follow()
    } else if (event.kind === 'storageStalled')
      log.warn({ sinceMs: event.sinceMs }, 'a disk write of the Raft log is stalled')
    else if (event.kind === 'snapshotFailed') log.warn({ err: event.error, peer: event.peer }, 'a Raft snapshot failed')
  })
  follow()
  void node.ended.then(error => {
    if (error === undefined) return
    log.error({ err: error }, 'fatal Raft error; exiting the control process')
    const LOG_MS = 100
    setTimeout(() => process.exit(1), LOG_MS)
  })
}

/** Listens on the previous port if it is still free, else on another one. A configured port must be free. */
async function serve(
  bind: Bind & { readonly advertise: string },
  services: readonly RpcService[],
  auth: NodeAuth,
  log: Logger,
): Promise<RpcServer> {
  if (bind.port === 0) return await startRpcServer(bind, services, auth)
  try {
    return await startRpcServer(bind, services, auth)
  } catch (error) {
    if (!(error instanceof WaiterError) || bind.isFixed === true) throw error
    log.warn({ err: error, port: bind.port }, 'the previous port is in use; listening on another port')
    return await startRpcServer({ ...bind, port: 0 }, services, auth)
  }
}
