import type { Members } from '@waiter/dashboard'
import type { MembersView } from '@waiter/protocol'
import { askRouters } from '@waiter/router'
import { z } from 'zod'
import { type ApiParts, clusterOf } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { flag, need, text } from '../contract/query.ts'
import { requireNoDataOn } from '../data/data-guards.ts'

/** How long to wait for a node's routers to acknowledge a drain. They normally respond immediately. */
const TELL_TIMEOUT_MS = 2_000

const membersSchema: z.ZodType<Readonly<Record<string, unknown>>> = z.strictObject({
  'answered-by': z.string(),
  term: z.int(),
  leader: z.string().nullable(),
  'commit-index': z.int(),
  'applied-index': z.int(),
  members: z.array(
    z.strictObject({
      id: z.int(),
      node: z.string(),
      host: z.string(),
      address: z.string(),
      role: z.enum(['voter', 'learner', 'leaving']),
      'leader?': z.boolean(),
      'active?': z.boolean(),
      'match-index': z.int(),
      release: z.string(),
      'leaving?': z.boolean(),
      'silent-ms': z.int(),
    }),
  ),
  hosts: z.array(
    z.strictObject({
      host: z.string(),
      contact: z.enum(['up', 'lost', 'given-up']),
      'drains?': z.boolean(),
      'left?': z.boolean(),
      instances: z.int(),
    }),
  ),
  routers: z.array(z.strictObject({ id: z.string(), node: z.string(), url: z.string(), 'drains?': z.boolean() })),
})

/** Registers the `/cluster/…` endpoints for the control nodes, which store tokens and elect the leader. */
export function addClusterRoutes(endpoints: Endpoints, parts: ApiParts): void {
  endpoints.add(
    {
      method: 'get',
      path: '/cluster/members',
      summary: 'List the control nodes: role, leader, and how far each is behind',
      description:
        'Only the leader knows how far the others are, when they were heard, what hosts run, and which routers there are; without one, a control node tells what it knows.',
      access: 'user',
      answers: { 200: { description: 'As the leader sees them, or another control node.', json: membersSchema } },
    },
    async ({ call }) => call.json(renderMembers(await clusterOf(parts).members())),
  )
  endpoints.add(
    {
      method: 'post',
      path: '/cluster/transfer-leader',
      summary: 'Make another control node the leader',
      access: 'administrator',
      query: { node: text('Name of the node; it must be a voter.') },
      answers: { 200: { description: 'It leads.', json: z.strictObject({ leader: z.string() }) } },
    },
    async ({ call, query }) => {
      const name = need(query, 'node')
      await clusterOf(parts).transferLeader(name)
      return call.json({ leader: name })
    },
  )
  endpoints.add(
    {
      method: 'post',
      path: '/cluster/leave',
      summary: 'Remove a control node for good',
      description:
        'Answers when it is noted. Its routers drain; the node is demoted and let go as soon as another one has taken its place; its processes ' +
        'then end by themselves. It is gone when `/cluster/members` does not list it any more. Refused when those that are ' +
        'left could not decide anything.',
      access: 'administrator',
      query: {
        node: text('Name of the node.'),
        force: flag('Also when it is not heard of: its host never comes back. Also if its host has data directories.'),
      },
      answers: {
        200: { description: 'It leaves.', json: z.strictObject({ node: z.string(), state: z.literal('leaving') }) },
      },
    },
    async ({ call, query }) => {
      const name = need(query, 'node')
      if (!query.force) await requireNoDataOn(parts, name)
      await clusterOf(parts).leave(name, query.force)
      await drainRoutersOf(parts, name)
      return call.json({ node: name, state: 'leaving' })
    },
  )
}

/**
 * Drains the routers of a node that is leaving the cluster, because they exit as soon as the node has left. This is
 * best effort, because routers on an unreachable host do not respond.
 */
async function drainRoutersOf(parts: ApiParts, nodeId: string): Promise<void> {
  const leader = parts.leader()
  if (leader === undefined) return
  const argument = { nodeId, timeoutMs: 0, isCrash: false }
  await askRouters(leader, 'drain', argument, TELL_TIMEOUT_MS).catch(error =>
    parts.options.log.info({ err: error, nodeId }, 'could not notify the routers of a leaving node'),
  )
}

export function renderMembers(view: MembersView): Members & Record<string, unknown> {
  return {
    'answered-by': view.nodeId,
    term: view.term,
    leader: view.leaderId === '' ? null : view.leaderId,
    'commit-index': view.commitIndex,
    'applied-index': view.appliedIndex,
    members: view.members.map(member => ({
      id: member.id,
      node: member.nodeId,
      host: member.hostId,
      address: member.address,
      role: member.role,
      'leader?': member.leads,
      'active?': member.active,
      'match-index': member.matchIndex,
      release: member.release,
      'leaving?': member.isLeaving,
      'silent-ms': member.silentMs,
    })),
    hosts: view.hosts.map(({ hostId: host, contact, drains, isEvacuating, instances }) => ({
      host,
      contact,
      'drains?': drains,
      'left?': isEvacuating,
      instances,
    })),
    routers: view.routers.map(({ routerId: id, nodeId: node, httpUrl: url, drains }) => ({
      id,
      node,
      url,
      'drains?': drains,
    })),
  }
}
