import { WaiterError } from '@waiter/base'
import { REQUEST_MESSAGES } from '@waiter/services'
import { z } from 'zod'
import { type ApiCall, type ApiParts, baseUrlOf, mayLookInside } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { include } from '../contract/query.ts'
import type { SectionRequest } from './section-request.ts'
import { renderServiceState } from './service-state.ts'
import { createSections, viewOf, type Watches } from './state-sections.ts'

/** A service id consists of a prefix, an optional name and an MD5 hash. */
const SERVICE_ID = /^[a-z0-9-]{1,129}[0-9a-f]{32}$/
/** The leader's view of an id that no service has lists only the routers. */
const NO_SERVICE = 'none'

/** The response of `/state/…`: the responding router's id, and its state. */
const stateSchema = z.strictObject({ 'router-id': z.string(), state: z.looseObject({}) })

/** The response of `/state`, which lists the available sections. */
const stateIndexSchema = z.strictObject({
  details: z.record(z.string(), z.string()),
  'router-id': z.string(),
  routers: z.record(z.string(), z.string()),
})

/** `/state`: exposes the internal state of this router and the leader, for debugging. */
export function addStateRoutes(endpoints: Endpoints, parts: ApiParts, watches: Watches): void {
  const { routerId } = parts.options
  const sections = createSections(parts, watches)
  const requestOf = (call: ApiCall, included: ReadonlySet<string>): SectionRequest => ({
    include: included,
    baseUrl: baseUrlOf(call),
    mayLookInside: description => mayLookInside(call, parts, description),
  })

  endpoints.add(
    {
      method: 'get',
      path: '/state',
      summary: 'List the sections that `/state/NAME` shows',
      access: 'user',
      answers: { 200: { description: 'Addresses of the parts.', json: stateIndexSchema } },
    },
    async ({ call }) => {
      const view = await viewOf(parts, NO_SERVICE)
      const base = `${baseUrlOf(call)}/state`
      return call.json({
        details: Object.fromEntries([...sections.keys()].map(name => [name, `${base}/${name}`])),
        'router-id': routerId,
        routers: Object.fromEntries(view.routers.map(router => [router.routerId, router.httpUrl])),
      })
    },
  )

  for (const [name, section] of sections)
    endpoints.add(
      {
        method: 'get',
        path: `/state/${name}`,
        summary: `State: ${name}`,
        access: 'user',
        query: { include: include('include', section.include) },
        answers: { 200: { description: "This router's view.", json: stateSchema } },
      },
      async ({ call, query }) => {
        const state = await section.read(requestOf(call, query.include))
        const supported =
          section.include.length === 0 || section.hidesIncludes ? {} : { 'supported-include-params': section.include }
        return call.json({ 'router-id': routerId, state: { ...state, ...supported } })
      },
    )

  endpoints.add(
    {
      method: 'get',
      path: '/state/:service-id',
      summary: 'Show the slots, ejections, queue and scaling of a service',
      access: 'user',
      answers: { 200: { description: "This router's view, and the leader's.", json: stateSchema } },
    },
    async ({ call, param }) => {
      const id = param('service-id')
      const runtime = parts.table.get(id)
      const view = await viewOf(parts, id)
      const service = view.services[0]
      // Return 404 only if the name is not a well-formed service id. A service that is not running has an empty state.
      if (runtime === undefined && service === undefined && !SERVICE_ID.test(id))
        throw new WaiterError(`${REQUEST_MESSAGES['not-found']}: neither a part of the state nor a service`, {
          code: 'WTR_NO_SUCH_STATE',
          status: 404,
          details: { supported: [...sections.keys()] },
        })
      return call.json({
        'router-id': routerId,
        state: renderServiceState(runtime, service, requestOf(call, new Set())),
      })
    },
  )
}
