/** A member of the group of control nodes. Its id is never reused. */
export interface StoredMember {
  readonly id: number
  readonly node: string
  /**
   * Whether the member has ever run. If so, it must not rejoin under this id after losing its Raft log, because it
   * would have forgotten its votes.
   */
  readonly 'has-started': boolean
}

/** The record of a data directory's control nodes. */
export interface MembersFile {
  readonly format: 1
  /** The id of the group. Members of another group are rejected. */
  readonly group: string
  /** The ids of the members that founded the Raft group in `first-term`. Empty if another host founded the group. */
  readonly 'first-members': readonly number[]
  readonly 'first-term': number
  /**
   * Always false and unused by this release. The field is still written because earlier releases read it after a
   * rollback.
   */
  readonly 'has-first-state': boolean
  /** The next unused member id as far as this host knows: one above the highest id that was ever assigned. */
  readonly 'next-id': number
  /** The members on this host. */
  readonly members: readonly StoredMember[]
}

/** The id and first term of the Raft group that a host creates when it starts a new cluster. */
export interface Founding {
  readonly group: string
  readonly term: number
}

/** A node that is not a member yet and needs an id from the group. */
export interface Newcomer {
  readonly node: string
  /** The id that this node had as a member before it lost its Raft log, or 0 if it had none. */
  readonly replaces: number
}

/** The members that should run on this host. */
export interface MembersPlan {
  /** The file to write before any member starts. */
  readonly file: MembersFile
  /** Nodes that need an id from the group. */
  readonly newcomers: readonly Newcomer[]
  /**
   * Nodes on this host that are no longer wanted as control nodes. They keep running until the Raft group has removed
   * them.
   */
  readonly unwanted: readonly string[]
}

/** Too many members have lost their Raft logs, so the rest cannot form a quorum. */
export interface MembersLost {
  readonly lost: readonly number[]
}

/** Returns how many of `nodes` nodes become control nodes: 1, 3 or 5. More would only slow down writes. */
export function countControlNodes(nodes: number): number {
  return nodes >= 5 ? 5 : nodes >= 3 ? 3 : 1
}

/**
 * Plans which members run on this host.
 *
 * - Without a file, the nodes found a new group.
 * - A node without a member is a newcomer.
 * - The member of a surplus node runs until the leader has removed it.
 * - A member whose directory is gone is replaced under a new id, because it has forgotten its votes and entries.
 */
export function planMembers(
  stored: MembersFile | undefined,
  nodes: readonly string[],
  facts: {
    readonly founding: () => Founding
    readonly hasDirectory: (id: number) => boolean
    /**
     * Whether other hosts also run members of the Raft group. If so, a quorum may remain even if this host has lost its
     * Raft logs.
     */
    readonly hasOthers: boolean
  },
): MembersPlan | MembersLost {
  if (stored === undefined) return { file: createMembersFile(nodes, facts.founding()), newcomers: [], unwanted: [] }
  const lost = stored.members.filter(({ id, 'has-started': hasStarted }) => hasStarted && !facts.hasDirectory(id))
  const members = stored.members.filter(member => !lost.includes(member))
  const started = stored.members.filter(member => member['has-started']).length
  if (!facts.hasOthers && lost.length > 0 && (started - lost.length) * 2 <= started)
    return { lost: lost.map(({ id }) => id) }
  return {
    file: { ...stored, members },
    newcomers: nodes
      .filter(node => !members.some(member => member.node === node))
      .map(node => ({ node, replaces: lost.find(member => member.node === node)?.id ?? 0 })),
    unwanted: members.filter(({ node }) => !nodes.includes(node)).map(({ node }) => node),
  }
}

/** Returns the file with a newly admitted member added. */
export function withMember(file: MembersFile, member: StoredMember): MembersFile {
  return { ...file, 'next-id': Math.max(file['next-id'], member.id + 1), members: [...file.members, member] }
}

export function createMembersFile(nodes: readonly string[], { group, term }: Founding): MembersFile {
  const members = nodes.map((node, index) => ({ id: index + 1, node, 'has-started': false }))
  const ids = members.map(({ id }) => id)
  return {
    format: 1,
    group,
    'first-members': ids,
    'first-term': term,
    'has-first-state': false,
    'next-id': ids.length + 1,
    members,
  }
}
