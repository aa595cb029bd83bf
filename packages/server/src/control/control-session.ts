import type { LeaderStore, Logger, Term } from '@waiter/base'
import { epochClock } from '@waiter/base/node'
import {
  ClusterFleet,
  type HostKeeper,
  keepMembers,
  type LeaderSession,
  type RaftMember,
  stepAsideIfRefused,
} from '@waiter/cluster'
import type { DataRecords } from '@waiter/cluster/data'
import type { Releases } from '@waiter/cluster/releases'
import { Leader } from '@waiter/leader'
import { LEADER_APPLICATIONS } from '@waiter/leader/applications'
import { type ClusterCalls, createClockReader, type HistoryHosts, type NodeAuth } from '@waiter/protocol'
import { callInstance, type HostCapacity, type HostScheduler, type HostTasks, type Scheduler } from '@waiter/schedulers'
import { STORE_PREFIXES } from '@waiter/services'
import type { KeyValueStore } from '@waiter/store'
import type { AccessFiles } from '../config/access-files.ts'
import { toEntitlements } from '../config/administrators.ts'
import { toServicesConfig } from '../config/services-config.ts'
import type { ControlStart } from '../process/messages.ts'
import { openSecretSealer } from '../secret-sealer.ts'
import { readStepFiles } from './applications/open-host-runner.ts'
import { peekCommitVariables } from './applications/release-commit.ts'
import type { SecretsReader } from './applications/secrets-reader.ts'
import { askForEndedProcesses } from './group-node.ts'
import { toContactLimits, toLeaderSettings } from './leader-settings.ts'
import type { AcmeSession } from './open-acme.ts'
import { type HostParts, openHostScheduler } from './open-host-scheduler.ts'
import { openLeaderScheduler } from './open-leader-scheduler.ts'
import { keepLoginsRenewed } from './renew-logins.ts'

/** The components that run while this node is the leader. */
export interface ControlSession extends LeaderSession {
  readonly leader: Leader
  readonly scheduler: Scheduler
  readonly fleet: ClusterFleet
  readonly hostScheduler: HostScheduler
}

interface SessionParts {
  readonly message: ControlStart
  readonly member: RaftMember
  readonly calls: ClusterCalls
  readonly store: KeyValueStore
  readonly releases: Releases
  readonly history: HistoryHosts
  readonly keeper: HostKeeper
  readonly hostParts: HostParts
  readonly hostTasks: HostTasks
  readonly accessFiles: AccessFiles
  readonly dataRecords: DataRecords
  readonly secrets: SecretsReader
  /** Undefined without the section `acme`. */
  readonly keepCertificates: ((session: AcmeSession) => Promise<void>) | undefined
  /** The capacity of this host. */
  readonly capacity: HostCapacity
  readonly auth: NodeAuth
  /** Whether this host is about to stop. */
  readonly drains: () => boolean
  readonly log: Logger
}

/**
 * Takes over the scheduler and starts the leader. Every scheduler call carries the Raft term, so that calls from a
 * deposed leader are rejected.
 */
export async function beginSession(parts: SessionParts, term: Term, signal: AbortSignal): Promise<ControlSession> {
  const { message, member, keeper, capacity, auth, drains, log } = parts
  const { settings, nodeId } = message
  // Confirm with a linearizable read that this node is still the leader. If another node has been elected since, this
  // one must not open the scheduler.
  await member.store.node.read({ signal })
  const dataRecords = await parts.dataRecords.openForLeader(term)
  await keeper.release()
  const hostScheduler = await openHostScheduler(message, log, parts.hostParts, { term })
  const { hostId } = message.host
  const fleet = new ClusterFleet({
    local: { hostId, scheduler: hostScheduler, capacity: () => capacity },
    source: member,
    term,
    auth,
    limits: toContactLimits(settings),
    dataRecords,
    hostTasks: parts.hostTasks,
    drains,
    moveMsMax: settings['scheduler-config'].hosts['move-timeout-ms'],
    log,
  })
  const end = new AbortController()
  const ownStore: LeaderStore = {
    get: key => member.store.get(key),
    list: prefix => member.store.list(prefix),
    compareAndSet: (key, expected, value) => member.store.compareAndSetAsLeader(term, { key, expected, value }),
  }
  const leading = Promise.withResolvers<Leader>()
  const scheduler: Scheduler = await openLeaderScheduler({
    hosts: fleet.scheduler,
    settings,
    accessFiles: parts.accessFiles,
    dataRecords,
    term,
    signal: end.signal,
    log,
    store: ownStore,
    tokenStore: parts.store,
    group: message.raft.group,
    clusterSecret: message.clusterSecrets[0],
    readSecrets: definition => parts.secrets.readForPods(definition),
    findRelease: id => JSON.parse(parts.member.store.peek(STORE_PREFIXES.releases + id) ?? 'null') ?? undefined,
    findCommitVariables: definition => peekCommitVariables(member.store, definition),
    pods: {
      sealer: openSecretSealer(message),
      archives: parts.releases.store,
      findStepFiles: definition =>
        readStepFiles({ store: member.store, peek: key => member.store.peek(key) }, definition, ''),
    },
    openObjectTokens: async () =>
      (await import('./open-object-tokens.ts')).openObjectTokens({
        leader: await leading.promise,
        tasks: scheduler.tasks,
        store: parts.store,
        config: toServicesConfig(settings),
        listMembers: () => member.listReleases(),
        signal: end.signal,
        log,
      }),
  }).catch(async error => {
    fleet.stop()
    await hostScheduler.stop()
    throw error
  })
  const leader = new Leader({
    applications: LEADER_APPLICATIONS,
    leaderId: nodeId,
    term,
    host: message.host,
    scheduler,
    callInstance,
    findEndedProcesses: marks => askForEndedProcesses(parts, marks),
    store: parts.store,
    ownStore,
    history: parts.history,
    secretSealer: openSecretSealer(message),
    entitlements: toEntitlements(settings),
    services: toServicesConfig(settings),
    settings: toLeaderSettings(settings, message.host),
    clock: epochClock,
    log,
  })
  const handover = parts.releases.lead(end.signal)
  const members = keepMembers(member, message.raft.nextId, {
    signal: end.signal,
    mayLeave: host => fleet.mayLeave(host, performance.now()) && handover.mayLeave(host),
    replaceAfterMs: settings['cluster-config']['replace-voter-after-ms'],
    log,
  })
  const clockReader = createClockReader(auth)
  const stopComparing = stepAsideIfRefused({
    hostId,
    listVoters: () => member.listVoters(),
    readClock: clockReader.read,
    transferLeader: heir => member.transferLeader(heir),
    clock: epochClock,
    log,
  })
  let stopped: Promise<void> | undefined
  const halt = (): void => {
    if (end.signal.aborted) return
    end.abort()
    stopComparing()
    clockReader.close()
    leader.stop()
    fleet.stop()
    stopped = hostScheduler.stop()
  }
  const running = leader.run()
  const certificates = parts.keepCertificates?.({ leader, store: parts.store, ownStore, signal: end.signal })
  const logins = keepLoginsRenewed({
    store: member.store,
    ownStore,
    sealer: openSecretSealer(message),
    signal: end.signal,
    log,
  })
  leading.resolve(leader)
  const aborted = new Promise<void>(resolve => {
    const onAbort = (): void => {
      halt()
      resolve()
    }
    if (signal.aborted) onAbort()
    else signal.addEventListener('abort', onAbort, { once: true })
  })
  await Promise.race([leader.listed, aborted])
  log.info({ term }, 'became leader')
  return {
    leader,
    scheduler,
    fleet,
    hostScheduler,
    halt,
    ended: async () => {
      await Promise.all([running, stopped, certificates, logins, members])
    },
  }
}
