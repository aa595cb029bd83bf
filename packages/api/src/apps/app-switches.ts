import { askRouters } from '@waiter/router'
import { z } from 'zod'
import {
  type ApiCall,
  type ApiParts,
  leaderOf,
  requireManager,
  serviceNotFound,
  userOf,
  withIsoTime,
} from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { withKeys } from '../schemas/token-keys.ts'
import { findService } from './apps.ts'

/**
 * How long the response waits for all routers to confirm a changed override or suspension. A router that does not
 * confirm in time still learns of the change through its store watch.
 */
const REFRESH_TIMEOUT_MS = 2_000

const doneSchema = z.strictObject({ 'service-id': z.string(), success: z.boolean() })
const switchedSchema = z.strictObject({
  action: z.enum(['suspend', 'resume']),
  'service-id': z.string(),
  success: z.boolean(),
})

/** `/apps/:id/{override,suspend,resume,refresh}`: these settings are kept in the store, and apply on all routers. */
export function addSwitchRoutes(endpoints: Endpoints, parts: ApiParts): void {
  addOverrideRoutes(endpoints, parts)
  for (const action of ['suspend', 'resume'] as const)
    for (const method of ['get', 'post'] as const)
      endpoints.add(
        {
          method,
          path: `/apps/:id/${action}`,
          summary: action === 'suspend' ? 'Refuse requests of a service with 503' : 'Take requests of a service again',
          access: 'control',
          isChange: true,
          answers: { 200: { description: 'Every router that answers knows.', json: switchedSchema } },
        },
        async ({ call, param }) => {
          const id = param('id')
          await requireManaged(call, parts, id)
          await parts.suspensions.write(id, {
            suspended: action === 'suspend',
            'last-updated-by': userOf(call),
            time: Date.now(),
          })
          await tellRouters(parts, id)
          return call.json({ action, 'service-id': id, success: true })
        },
      )

  endpoints.add(
    {
      method: 'get',
      path: '/apps/:id/refresh',
      summary: "Have all routers read a service's overrides and suspension anew",
      description: 'They follow the store by themselves; this is for those who want to be sure.',
      access: 'control',
      answers: { 200: { description: 'success: whether every router said so.', json: doneSchema } },
    },
    async ({ call, param }) => {
      const id = param('id')
      await requireManaged(call, parts, id)
      return call.json({ 'service-id': id, success: await tellRouters(parts, id) })
    },
  )
}

function addOverrideRoutes(endpoints: Endpoints, parts: ApiParts): void {
  const path = '/apps/:id/override'
  endpoints.add(
    {
      method: 'get',
      path,
      summary: 'Show the overrides of a service',
      access: 'control',
      answers: {
        200: {
          description: 'Empty when there are none.',
          json: z.strictObject({
            overrides: withKeys('Overrides', z.looseObject({})),
            'last-updated-by': z.string().optional(),
            time: z.string().optional(),
            'service-id': z.string(),
          }),
        },
      },
    },
    async ({ call, param }) => {
      const id = param('id')
      await requireManaged(call, parts, id)
      const stored = await parts.overrides.read(id)
      return call.json({ ...(stored === undefined ? { overrides: {} } : withIsoTime(stored)), 'service-id': id })
    },
  )

  endpoints.add(
    {
      method: 'post',
      path,
      summary: 'Change parameters without a new version',
      description:
        'Merged over the overrides in force. Only parameters that docs/reference/parameters.md lists as changeable.',
      access: 'control',
      body: withKeys(
        'Overrides',
        z.looseObject({}, { error: 'Overrides must be a JSON object from parameter to value.' }),
      ),
      answers: { 200: { description: 'In force.', json: doneSchema } },
    },
    async ({ call, param, body }) => {
      const id = param('id')
      const service = await requireManaged(call, parts, id)
      const { core } = service.definition
      const requester = userOf(call)
      const hasToken = service.summary.sourceTokens.some(tokens => tokens.length > 0)
      await parts.overrides.merge({ serviceId: id, core, hasToken, body, requester, nowMs: Date.now() })
      await tellRouters(parts, id)
      return call.json({ 'service-id': id, success: true })
    },
  )

  endpoints.add(
    {
      method: 'delete',
      path,
      summary: 'Drop all overrides of a service',
      access: 'control',
      answers: { 200: { description: 'None is in force.', json: doneSchema } },
    },
    async ({ call, param }) => {
      const id = param('id')
      await requireManaged(call, parts, id)
      await parts.overrides.clear(id)
      await tellRouters(parts, id)
      return call.json({ 'service-id': id, success: true })
    },
  )
}

/** @throws WaiterError 404, or 403 when the requester does not manage the service */
async function requireManaged(call: ApiCall, parts: ApiParts, id: string): ReturnType<typeof findService> {
  if (id.length > SERVICE_ID_CHARS_MAX) throw serviceNotFound(id)
  const service = await findService(parts, id)
  requireManager(call, parts, service.definition.effective['run-as-user'])
  return service
}

/** This limit exceeds the length of any real service id, and keeps store keys short. */
const SERVICE_ID_CHARS_MAX = 256

/** Tells all routers to reload a service's overrides and suspension. Returns true if every router confirmed it. */
async function tellRouters(parts: ApiParts, serviceId: string): Promise<boolean> {
  try {
    const replies = await askRouters(leaderOf(parts), 'refresh', { serviceId }, REFRESH_TIMEOUT_MS)
    return replies.silentRouterIds.length === 0
  } catch (error) {
    // The change is already stored, so routers will see it through their watch.
    parts.options.log.warn({ err: error, serviceId }, 'could not notify the routers of a service state change')
    return false
  }
}
