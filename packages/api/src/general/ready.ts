import { setTimeout as delay } from 'node:timers/promises'
import { z } from 'zod'
import { type ApiParts, answer } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { flag } from '../contract/query.ts'

const NO_STORE = { 'cache-control': 'no-store' }
/** A router that has just started gets its assignment in a moment, so a check waits this long before it fails. */
const ASSIGNMENT_MS = 1_000
const UNASSIGNED = 'Router has no assignment from a leader yet.'
/** `waiter disk` needs a leader, so this names the files that an operator can safely delete without one. */
const FULL_DISK =
  "The disk of Waiter's data directory on this host is full. Enlarge it, or delete the rotated files in logs/ there."

/**
 * Registers `/ready`, the readiness check for load balancers. Unlike `/status`, it also fails if the router knows
 * no instances yet, or is cut off from the rest of the cluster.
 */
export function addReadyRoute(endpoints: Endpoints, { options, drain }: ApiParts): void {
  let isAssigned = options.firstAssignment === undefined
  const assigned = options.firstAssignment?.then(() => {
    isAssigned = true
  })
  endpoints.add(
    {
      method: 'get',
      path: '/ready',
      summary: 'Answer 200, or 503 if the router drains, is new or is cut off',
      description: 'A router that fails this check still serves what it can. If all routers fail it, use them all.',
      access: 'public',
      query: { 'unless-all': flag('A router that is cut off fails only if one behind `router-service` passes.') },
      answers: {
        200: { description: 'The router is ready.', json: z.strictObject({ status: z.literal('ok') }) },
        503: {
          description:
            'It has no assignment yet, is draining, refuses its leader, or has lost contact with the leader and all other nodes.',
          json: z.strictObject({ message: z.string() }),
        },
      },
    },
    async ({ call, query }) => {
      if (drain.since !== undefined) return answer(call, 503, { message: 'Router is in drain mode.' }, NO_STORE)
      if (!isAssigned) await Promise.race([assigned, delay(ASSIGNMENT_MS, undefined, { ref: false })])
      const message = await findProblem(options)
      // Even as the last one, such a router serves nothing. It must not replace one that is only cut off.
      if (!isAssigned) return answer(call, 503, { message: message ?? UNASSIGNED }, NO_STORE)
      // A Kubernetes Service without ready pods refuses all connections.
      return message === undefined || (query['unless-all'] && !(await options.isAnotherReady?.()))
        ? answer(call, 200, { status: 'ok' }, NO_STORE)
        : answer(call, 503, { message }, NO_STORE)
    },
  )
}

/** A control process ends when the reserve of its disk is used up. The network is then not to blame. */
async function findProblem({
  findContactProblem,
  listFullDisks,
  nodeId,
}: ApiParts['options']): Promise<string | undefined> {
  if (findContactProblem?.() === undefined) return undefined
  const isFull = (await listFullDisks?.())?.some(({ node }) => node === nodeId)
  return findContactProblem(isFull ? FULL_DISK : undefined)
}
