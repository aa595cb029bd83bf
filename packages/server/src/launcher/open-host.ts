import { existsSync } from 'node:fs'
import { type Logger, WaiterError } from '@waiter/base'
import {
  AddressFile,
  type ClusterAccess,
  countControlNodes,
  joinGroup,
  type Members,
  membersFileOf,
  type Newcomer,
  nameHost,
  openMembers,
  readMembersFile,
} from '@waiter/cluster/host'
import { createHostContext } from '../host.ts'
import type { ChildContext, HostContext } from '../process/messages.ts'
import { accessOf } from './access-cluster.ts'
import type { ClusterSpec } from './cluster-spec.ts'
import { NODES_DEFAULT } from './options.ts'

/**
 * How long `--bootstrap` looks for an existing cluster. A cluster responds at once, but a new pod's network may take a
 * few seconds to come up.
 */
const BOOTSTRAP_PATIENCE_MS = 10_000

/** The nodes that this host should run, and the cluster members that it knows. */
export interface OpenedHost {
  readonly host: HostContext
  readonly nodeIds: readonly string[]
  /** The nodes that get a control process. */
  readonly controlIds: readonly string[]
  readonly known: AddressFile
  readonly members: Members
}

/** Creates the context with which this host calls control nodes before it has nodes of its own. */
export type ContextOf = (host: HostContext, nodeId: string) => ChildContext

/**
 * Finds out which cluster this host belongs to: the one that its directory knows, the one that `--join` names, or a new
 * one.
 *
 * @throws WaiterError when it may not join, or has left
 */
export async function openHostOf(spec: ClusterSpec, contextOf: ContextOf): Promise<OpenedHost> {
  const { options, settings, data, log } = spec
  const stored = readMembersFile(membersFileOf(data.paths))
  if (data.host.hasLeft && options.join.length === 0) throw hasLeft()
  const isJoining = options.join.length > 0 && (stored === undefined || data.host.hasLeft)
  const hasNodes = stored !== undefined && !data.host.hasLeft
  const { hostId, name, hasJoined } = nameHost(data.paths.host, options.name, { isJoining, hasNodes })
  const host = createHostContext(hostId, settings, spec.predecessor?.startId)
  const nodeIds = Array.from(
    { length: options.nodes ?? (hasJoined ? 1 : NODES_DEFAULT) },
    (_, index) => `${name}-${index + 1}`,
  )
  const controlIds = options.roles === 'router' ? [] : nodeIds.slice(0, countControlNodes(nodeIds.length))
  if (stored === undefined && !isJoining && controlIds.length === 0) throw nothingToFollow()
  const known = new AddressFile(data.paths.controls, log)
  const access = accessOf(contextOf(host, nodeIds[0] ?? name))
  const ask = (patienceMs?: number) =>
    joinGroup({
      seeds: () => options.join,
      access,
      nodes: [],
      log,
      ...(patienceMs === undefined ? { needsAddresses: true } : { patienceMs }),
    })
  let group: string | undefined
  const isFounder = options.bootstrap === name && stored === undefined && controlIds.length > 0
  const mayBootstrap = isFounder && (options.bootstrapIf === undefined || existsSync(options.bootstrapIf))
  if (isFounder && !mayBootstrap)
    log.warn(
      { missing: options.bootstrapIf },
      'this host has no data, and may not start a new cluster; see docs/operations/kubernetes-install.md#replace-a-lost-volume',
    )
  // Routers cannot start without the address of a control node, so a host that has lost them waits for a seed.
  const needsAddresses = options.join.length > 0 && stored?.members.length === 0 && known.others(hostId).length === 0
  if (mayBootstrap) {
    // Look for an existing cluster first. This host may only have lost its disk, and must not found a second cluster.
    group = await checkSeeds(() => ask(BOOTSTRAP_PATIENCE_MS), known, log)
    if (group === undefined) log.warn({ seeds: options.join }, 'no existing cluster was found; starting a new one')
  } else if (isJoining || needsAddresses) {
    const answer = await ask()
    group = answer.group
    known.begin(answer.members)
  } else if (options.join.length > 0) group = await checkSeeds(ask, known, log)
  const hasOthers = known.others(hostId).length > 0
  const members = openMembers({ data: data.paths, nodes: controlIds, group, hasOthers })
  return { host, nodeIds, controlIds, known, members }
}

/**
 * Checks that the seeds (the `--join` addresses) belong to this host's cluster. A host that has been a member before
 * can start even if no seed responds.
 */
async function checkSeeds(
  ask: (patienceMs: number) => ReturnType<typeof joinGroup>,
  known: AddressFile,
  log: Logger,
): Promise<string | undefined> {
  try {
    const { group, members } = await ask(0)
    known.merge(members)
    return group
  } catch (error) {
    if (!(error instanceof WaiterError) || error.code !== 'WTR_SEED_UNREACHABLE') throw error
    log.info({ err: error }, 'no seed is reachable; using the saved addresses of the control nodes')
    return undefined
  }
}

/** Asks the Raft group to assign member ids to the control nodes of this host that have none yet. */
export async function takeIn(
  newcomers: readonly Newcomer[],
  parts: { readonly seeds: () => readonly string[]; readonly access: ClusterAccess; readonly log: Logger },
): Promise<readonly { readonly id: number; readonly node: string }[]> {
  if (newcomers.length === 0) return []
  const { ids } = await joinGroup({ ...parts, nodes: newcomers })
  return newcomers.map(({ node }, index) => ({ id: ids[index] ?? 0, node }))
}

function hasLeft(): WaiterError {
  return new WaiterError(
    'this host has left its cluster: start it with --join HOST:PORT to belong to it again, or with another --data-dir',
    { code: 'WTR_LEFT' },
  )
}

function nothingToFollow(): WaiterError {
  return new WaiterError('--roles router follows control nodes elsewhere: say where with --join HOST:PORT', {
    code: 'WTR_USAGE',
  })
}
