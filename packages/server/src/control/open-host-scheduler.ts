import { lookup } from 'node:dns/promises'
import { DAY_MS, type Logger } from '@waiter/base'
import {
  createProcessScheduler,
  createRunAsUser,
  findAccount,
  type InstanceObserver,
  type PeerAddresses,
  type PortFilterSettings,
  type ProcessScheduler,
  provideAccount,
  type StartStep,
} from '@waiter/drivers/process'
import type { Fence, HostScheduler } from '@waiter/schedulers'
import { computeInstanceEnvironment } from '@waiter/services'
import { allowsCommands, closesPorts } from '../config/login-defaults.ts'
import { instanceNetworkOf } from '../host.ts'
import type { ControlStart } from '../process/messages.ts'
import { createPasswordFor } from '../service-password.ts'
import type { OutputForwarder } from '../telemetry/output-forwarder.ts'
import type { HostContainers } from './open-host-containers.ts'

/** The parts of a control process that its host scheduler uses. They outlive each scheduler. */
export interface HostParts {
  readonly forwarder: OutputForwarder | undefined
  readonly startSteps: readonly StartStep[]
  readonly observer: InstanceObserver
  readonly containers: HostContainers | undefined
  readonly disk: { follow(scheduler: ProcessScheduler): void }
  readonly peers: PeerAddresses
}

/** Creates the rule that chooses the account of a service's instances and builds. */
export function createFindIdentity({ settings }: ControlStart): ReturnType<typeof createRunAsUser> {
  return createRunAsUser({
    isRoot: process.getuid?.() === 0,
    guestAccount: settings['scheduler-config'].process['guest-account'],
    findAccount,
    provideAccount: settings['scheduler-config'].process['create-accounts'] ? provideAccount : undefined,
    nowMs: () => performance.now(),
  })
}

/** Opens this host's scheduler as configured, and adopts the instances that are already running. */
export async function openHostScheduler(
  message: ControlStart,
  log: Logger,
  { forwarder, startSteps, observer, containers, disk, peers }: HostParts,
  fence?: Fence,
): Promise<HostScheduler> {
  const { settings } = message
  const processSettings = settings['scheduler-config'].process
  const [first, last] = processSettings['port-range']
  const logs = settings['instance-logs']
  const scheduler = await createProcessScheduler({
    dataDir: message.schedulerDirectory,
    ...(fence === undefined ? {} : { fence }),
    ...instanceNetworkOf(message.host),
    log,
    passwordFor: createPasswordFor(message.clusterSecrets[0]),
    findIdentity: createFindIdentity(message),
    environmentFor: (definition, allocation) =>
      computeInstanceEnvironment({
        definition,
        clusterName: settings['cluster-config'].name,
        password: allocation.password,
        home: allocation.directory,
        ports: allocation.ports,
      }),
    startSteps,
    observer,
    openContainers: containers?.open ?? null,
    allowsCommands: allowsCommands(settings),
    portRange: { first, last },
    portFilter: closesPorts(settings) ? await planPortFilter(message, peers) : null,
    portQuarantineMs: processSettings['port-grace-period-ms'],
    memoryCheckIntervalMs: processSettings['memory-check-interval-ms'],
    outputBytesMax: processSettings['log-bytes-max'],
    output: {
      ageMsMax: logs['retention-days'] * DAY_MS,
      serviceBytesMax: logs['service-bytes-max'],
      hostBytesMax: logs['host-bytes-max'],
      forward: (chunk, definition) => forwarder?.forward(chunk, definition),
    },
    openFiles: message.openFiles,
    userPidsMax: processSettings['user-pids-max'] ?? null,
    ...(processSettings.cgroups ? {} : { cgroupPlace: null }),
  })
  void containers?.images.follow(scheduler)
  disk.follow(scheduler)
  return scheduler
}

/** Finds the addresses at which the routers of other hosts connect to this host's instances. */
async function planPortFilter({ host }: ControlStart, peers: PeerAddresses): Promise<PortFilterSettings> {
  const { network } = instanceNetworkOf(host)
  if (network === undefined) return {}
  const openAt = (await lookup(network.listen, { all: true })).map(({ address }) => address)
  const advertised = await lookup(network.advertise, { all: true }).catch(() => [])
  // A router may reach this node by IPv6, and an instance by IPv4.
  const admitsStrangers = new Set(advertised.map(({ family }) => family)).size > 1
  return { cluster: { openAt, peers, admitsStrangers } }
}
