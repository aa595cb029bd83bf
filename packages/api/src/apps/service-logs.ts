import { type ServiceId, WaiterError } from '@waiter/base'
import type { MergedOutput } from '@waiter/protocol'
import type { OutputQuery } from '@waiter/schedulers'
import {
  findVersion,
  joinVersionName,
  keptWritesOf,
  listKnownVersions,
  type PreviousToken,
  resolveDescriptor,
  type ServiceDefinition,
  type TokenRecord,
  versionIdOf,
} from '@waiter/services'
import { z } from 'zod'
import { type ApiParts, leaderOf, notManager, viewerOf } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { badRequest, integer, type QueryOf, text } from '../contract/query.ts'
import { findService } from './apps.ts'
import { LogPoller } from './log-poller.ts'
import { keepReadable, ownTokensOf } from './readable-logs.ts'

const LINES_DEFAULT = 200
export const LINES_MAX = 10_000
/**
 * The most characters of instance output that the leader fetches from each host, because merging the output blocks the
 * leader's event loop.
 */
const CHARS_MAX = 1024 * 1024
const SERVICES_MAX = 100
/** The most log sources that one cursor tracks. A longer cursor would not fit into a query parameter. */
export const SOURCES_MAX = 100
/** The longest wait stays below the idle timeouts of common load balancers. */
const WAIT_SECS_MAX = 30
const START = 'start'

const QUERY = {
  token: text('Shows all versions of this token.'),
  version: text('Shows only the version of `token` that has this tag or id.'),
  'service-id': text('Shows this service, instead of a token.'),
  instance: text('The id of one instance, or the end of its id.'),
  since: text('The earliest time, in ISO 8601.'),
  until: text('The latest time, in ISO 8601.'),
  lines: integer('lines', `Without a cursor: how many of the newest lines. Default ${LINES_DEFAULT}.`, LINES_MAX),
  cursor: text(`Continues after an earlier answer. \`${START}\` begins with the oldest line.`),
  wait: integer('wait', 'With a cursor: about how many seconds to wait for a new line.', WAIT_SECS_MAX),
}

const logSchema = z.strictObject({
  lines: z.array(
    z.strictObject({
      time: z.string().nullable().meta({ description: 'Null on Kubernetes, Mesos and Marathon.' }),
      'service-id': z.string(),
      'instance-id': z.string(),
      stream: z.enum(['stdout', 'stderr', 'waiter']),
      text: z.string(),
    }),
  ),
  cursor: z.string(),
  more: z.boolean().meta({ description: 'More lines are ready after the cursor.' }),
  warnings: z.array(z.string()).meta({ description: 'What is missing from the answer, and why.' }),
})

/** `/logs`: the output of all instances of a token or a service, including those that have ended. */
export function addServiceLogRoutes(endpoints: Endpoints, parts: ApiParts): void {
  const poller = new LogPoller(parts)
  endpoints.add(
    {
      method: 'get',
      path: '/logs',
      summary: 'Read the output of all instances',
      access: 'operate',
      query: QUERY,
      answers: { 200: { description: 'Lines, oldest first.', json: logSchema } },
    },
    async ({ call, query }) => {
      const versionOfToken = (): string | undefined => parts.tokens.find(query.token ?? '')?.etag
      const version = versionOfToken()
      const findServices = () => findVisibleServices(parts, viewerOf(call, parts), query)
      const wanted: OutputQuery = {
        instance: query.instance ?? '',
        sinceMs: parseTime('since', query.since) ?? 0,
        untilMs: parseTime('until', query.until) ?? Number.MAX_SAFE_INTEGER,
        after: query.cursor === undefined ? null : parseCursor(query.cursor),
        linesMax: query.cursor === undefined ? (query.lines ?? LINES_DEFAULT) : LINES_MAX,
        charsMax: CHARS_MAX,
        serviceIds: await findServices(),
      }
      const waitUntilMs = performance.now() + (wanted.after === null ? 0 : (query.wait ?? 0) * 1000)
      const mayWait = (): boolean =>
        performance.now() < waitUntilMs &&
        !call.env.exchange.isFinished &&
        !parts.drain.isLeaving &&
        versionOfToken() === version
      let output = await (mayWait() ? poller.poll(wanted) : leaderOf(parts).readOutput(wanted))
      while (output.chunks.length === 0 && mayWait()) output = await poller.poll(wanted)
      // If the token changed during the read, it may have a new service. Read again with that service included, so that
      // the cursor returned to the client does not skip the new service's first lines.
      if (versionOfToken() !== version)
        output = await leaderOf(parts).readOutput({ ...wanted, serviceIds: await findServices() })
      return call.json(renderLog(output, wanted), 200, { 'cache-control': 'no-store' })
    },
  )
}

/**
 * Finds the services whose logs the viewer may read. Permission is checked per version, so a token's new owner cannot
 * read the logs of the previous owner's versions.
 */
async function findVisibleServices(
  parts: ApiParts,
  viewer: string,
  { token, version, 'service-id': id }: QueryOf<typeof QUERY>,
): Promise<readonly ServiceId[]> {
  if (!token === !id) throw badRequest('Give either token or service-id')
  if (id && version !== undefined) throw badRequest('version goes with token')
  const named = id ? await findService(parts, id) : undefined
  const services = named ? [named.definition] : await findVersions(parts, viewer, token ?? '', version)
  const visible = await keepReadable(parts, viewer, services, named ? ownTokensOf(named) : [token ?? ''])
  if (services[0] !== undefined && visible.length === 0) throw notManager(services[0].effective['run-as-user'], 403)
  return [...new Set(visible.map(service => service.id))].slice(0, SERVICES_MAX)
}

/**
 * Finds the services in the token's history, their pinned services, and the running services that requests have derived
 * from the token.
 *
 * @param selector the tag or id of the only version that is wanted
 */
async function findVersions(
  parts: ApiParts,
  viewer: string,
  token: string,
  selector: string | undefined,
): Promise<readonly ServiceDefinition[]> {
  const record = parts.tokens.find(token)?.record ?? (await parts.tokenService.read(token)).record
  if (record === undefined || record.deleted)
    throw new WaiterError(`Token not found: ${token}`, { code: 'WTR_NO_SUCH_TOKEN', status: 404 })
  const wanted = selector === undefined ? undefined : findVersion(record, selector)
  if (selector !== undefined && wanted === undefined)
    throw new WaiterError(`${token} has no version ${selector}`, { code: 'WTR_NO_SUCH_TOKEN', status: 404 })
  const { services: config, entitlements } = parts.options
  const resolve = (name: string, write: PreviousToken): readonly ServiceDefinition[] =>
    // A token without `run-as-user` has one service per user. So look up the owner's service as well as the viewer's,
    // because administrators want to see the owner's logs.
    [...new Set([viewer, write.owner ?? viewer])].flatMap(requester => {
      const findToken = (one: string) => (one === token ? (write as TokenRecord) : undefined)
      const request = { headers: new Map([['token', name]]), host: undefined, requester, isOneUser: false }
      const resolved = resolveDescriptor({ ...request, findToken, config, entitlements })
      return resolved.ok ? [resolved.value.definition] : []
    })
  const writes = keptWritesOf(record).filter(write => wanted === undefined || versionIdOf(write) === wanted.id)
  return [
    ...writes.flatMap(write => resolve(token, write)),
    ...(wanted ? [] : parts.table.definitionsOfToken(token)),
    ...(wanted ? [wanted] : listKnownVersions(record)).flatMap(({ id }) => resolve(joinVersionName(token, id), record)),
  ]
}

function parseTime(name: string, given: string | undefined): number | undefined {
  if (given === undefined) return undefined
  const timeMs = /^\d{4}-\d\d-\d\d/.test(given) ? Date.parse(given) : Number.NaN
  if (Number.isNaN(timeMs)) throw badRequest(`${name} must be a time such as 2026-01-31T22:00:00Z`)
  return timeMs
}

function parseCursor(cursor: string): Record<string, number> {
  if (cursor === START) return {}
  const positions = cursor.split('.').map(part => {
    const [, source, position = ''] = /^([0-9a-f]{8})([0-9a-z]{1,11})$/.exec(part) ?? []
    if (source === undefined) throw badRequest(`cursor must be "${START}", or the cursor of an earlier answer`)
    return [source, Number.parseInt(position, 36)]
  })
  return Object.fromEntries(positions)
}

function renderLog(output: MergedOutput, { after, linesMax }: OutputQuery): z.infer<typeof logSchema> {
  const lines = output.chunks
    .toSorted((a, b) => (a.timeMs ?? Number.MAX_SAFE_INTEGER) - (b.timeMs ?? Number.MAX_SAFE_INTEGER))
    .flatMap(({ timeMs, serviceId, instanceId, stream, text: all }) => {
      const time = timeMs === null ? null : new Date(timeMs).toISOString()
      return all.split('\n').map(line => ({
        time,
        'service-id': serviceId,
        'instance-id': instanceId,
        stream,
        text: line.replace(/\r$/, ''),
      }))
    })
  const positions = output.positions.slice(-SOURCES_MAX).map(([source, position]) => source + position.toString(36))
  const isShort = after === null && output.isCut && lines.length < linesMax
  return {
    lines: after === null ? lines.slice(-linesMax) : lines,
    cursor: positions.join('.') || START,
    more: after !== null && output.isCut,
    warnings: [
      ...output.warnings,
      ...(isShort ? ['Older lines do not fit into one answer. Ask for them by time.'] : []),
    ],
  }
}
