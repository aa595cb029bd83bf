import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { WaiterError } from '@waiter/base'
import {
  createMembersFile,
  type MembersFile,
  type MembersPlan,
  planMembers,
  type StoredMember,
  withMember,
} from '../decide/plan-members.ts'
import { forgetHighestTerm, highestTermOf } from './highest-term.ts'
import { readMembersFile, writeMembersFile } from './members-file.ts'

const GROUP_BYTES = 16

/** The paths in the data directory that Raft members use. */
export interface MembersPaths {
  /** The path of the data directory. */
  readonly path: string
  /** The logs of the control nodes, one directory for each. */
  readonly raft: string
  readonly scheduler: string
}

/** The members of this host, as stored in its data directory. */
export interface Members extends Pick<MembersPlan, 'newcomers' | 'unwanted'> {
  readonly file: MembersFile
  /** Returns the directory of a member's Raft log. */
  directoryOf(id: number): string
  /** Records the id that the group has assigned to a node. */
  add(id: number, node: string): void
  /**
   * Records that all members on this host have started. After this call, a member that loses its Raft log must rejoin
   * under a new id.
   */
  haveStarted(): void
  /** Deletes the data of a member that the leader has removed. Its id is never reused. */
  forget(id: number): void
}

export interface OpenMembersOptions {
  readonly data: MembersPaths
  /** The nodes that get a control process. */
  readonly nodes: readonly string[]
  /** The group to join. If absent, the group recorded in the directory is used, or a new one is founded. */
  readonly group?: string | undefined
  /**
   * Whether other hosts also run members of the Raft group. If so, a quorum may remain even if this host has lost its
   * Raft logs.
   */
  readonly hasOthers: boolean
}

/**
 * Determines which members should run, and creates the group on the first start. It repeats or finishes the work of an
 * interrupted start.
 *
 * @throws WaiterError WTR_DATA_DIR when too much is missing
 */
export function openMembers({ data, nodes, group, hasOthers }: OpenMembersOptions): Members {
  const file = membersFileOf(data)
  const directoryOf = (id: number): string => join(data.raft, String(id))
  mkdirSync(data.raft, { recursive: true, mode: 0o700 })
  const before = readMembersFile(file)
  const stored = fitting(before, group)
  if (stored !== before) forgetHighestTerm(data.scheduler)
  const plan = planMembers(stored, nodes, {
    founding: () => ({
      group: randomBytes(GROUP_BYTES).toString('hex'),
      term: highestTermOf(data.scheduler) + 1,
    }),
    hasDirectory: id => existsSync(directoryOf(id)) && readdirSync(directoryOf(id)).length > 0,
    hasOthers,
  })
  if ('lost' in plan) throw membersLost(plan.lost.map(directoryOf), file)
  let current = plan.file
  const save = (next: MembersFile): void => {
    current = next
    writeMembersFile(file, next)
  }
  save(current)
  return {
    get file() {
      return current
    },
    newcomers: plan.newcomers,
    unwanted: plan.unwanted,
    directoryOf,
    add: (id, node) => save(withMember(current, { id, node, 'has-started': false })),
    haveStarted: () => {
      const members = current.members.map((member): StoredMember => ({ ...member, 'has-started': true }))
      save({ ...current, members })
    },
    forget: id => {
      save({ ...current, members: current.members.filter(member => member.id !== id) })
      rmSync(directoryOf(id), { recursive: true, force: true })
    },
  }
}

export function membersFileOf({ path }: Pick<MembersPaths, 'path'>): string {
  return join(path, 'members.json')
}

/** Checks that the stored members belong to the group that this host should be in. */
function fitting(stored: MembersFile | undefined, group: string | undefined): MembersFile | undefined {
  if (group === undefined || stored?.group === group) return stored
  // A host that joins an existing group begins without members.
  if (stored === undefined || stored.members.length === 0) return createMembersFile([], { group, term: 1 })
  throw new WaiterError(
    'this data directory belongs to another cluster than the one to join, and has its tokens: start without --join, or with ' +
      'another --data-dir',
    { code: 'WTR_WRONG_CLUSTER' },
  )
}

function membersLost(directories: readonly string[], file: string): WaiterError {
  return new WaiterError(
    `the directories ${directories.join(', ')} are missing or empty, and without them the control nodes have no ` +
      'majority: tokens could be lost. Restore them from a backup. If they are gone for good, keep a copy of the data ' +
      `directory, then remove ${file} and ${directories.length === 1 ? 'the directory' : 'what is left of the directory'} ` +
      '`raft`: Waiter starts without any token.',
    { code: 'WTR_DATA_DIR' },
  )
}
